// Carries IPv4 packets between TUN devices, as packets.py says.
//
//   switch SHARED_MEMORY DESCRIPTOR...
//
// It ends with its parent. It is C because benchmarks share the CPUs with it.
#define _GNU_SOURCE
#include <string.h>
#include <sys/prctl.h>

#include "tests/support/native.h"

enum { kMaxHosts = 32, kMaxPacketBytes = 65536, kLastByteOfDestination = 19 };

// As `Link` of packets.py.
struct Link {
  volatile double delay_ms, jitter_ms, loss;
  volatile int64_t carried_bytes, carried_packets;
};

struct Packet {
  struct Packet* next;
  int64_t due_us;
  int receiver;
  ssize_t length_bytes;
  char bytes[];
};

static struct pollfd devices[kMaxHosts];
static int hosts;
static struct Link* links;           // by sender, then by receiver
static struct Packet *first, *last;  // by their time, then as they came

static void Enqueue(struct Packet* packet) {
  struct Packet** place =
      first != NULL && last->due_us <= packet->due_us ? &last->next : &first;
  while (*place != NULL && (*place)->due_us <= packet->due_us) {
    place = &(*place)->next;
  }
  packet->next = *place;
  *place = packet;
  if (packet->next == NULL) last = packet;
}

static void Receive(int sender) {
  static unsigned char bytes[kMaxPacketBytes];
  const ssize_t length = read(devices[sender].fd, bytes, sizeof(bytes));
  REQUIRE(length >= 0, "read from a TUN device");
  if (length <= kLastByteOfDestination || bytes[0] >> 4 != 4) return;
  const int receiver = bytes[kLastByteOfDestination] - 1;
  if (receiver < 0 || receiver >= hosts) return;
  struct Link* const link = &links[sender * hosts + receiver];
  if (drand48() < link->loss) return;
  link->carried_bytes += length;
  ++link->carried_packets;
  const double delay_ms = link->delay_ms + drand48() * link->jitter_ms;
  struct Packet* const packet = malloc(sizeof(*packet) + length);
  REQUIRE(packet != NULL, "malloc");
  packet->due_us = NowUs() + (int64_t)(1000 * delay_ms);
  packet->receiver = receiver;
  packet->length_bytes = length;
  memcpy(packet->bytes, bytes, length);
  Enqueue(packet);
}

// Returns the time until it must be called again.
static int64_t DeliverDue(void) {
  while (first != NULL) {
    struct Packet* const packet = first;
    const int64_t wait_us = packet->due_us - NowUs();
    if (wait_us > 0) return wait_us;
    first = packet->next;
    // A failure drops the packet, as a full queue of a switch does.
    (void)!write(devices[packet->receiver].fd, packet->bytes,
                 packet->length_bytes);
    free(packet);
  }
  return kUsPerSecond / 10;
}

int main(int argc, char** argv) {
  const pid_t parent = getppid();
  hosts = argc - 2;
  REQUIRE(hosts > 0 && hosts <= kMaxHosts, "a switch has 1 to 32 devices");
  int64_t shared_bytes = 0;
  links = MapShared(argv[1], &shared_bytes);
  REQUIRE(shared_bytes == (int64_t)sizeof(*links) * hosts * hosts,
          "`Link` differs from that of packets.py");
  for (int host = 0; host < hosts; ++host) {
    devices[host] =
        (struct pollfd){(int)strtol(argv[host + 2], NULL, 10), POLLIN, 0};
  }
  srand48(NowUs());
  prctl(PR_SET_TIMERSLACK, 1);
  while (getppid() == parent) {
    if (PollUs(devices, hosts, DeliverDue()) <= 0) continue;
    for (int host = 0; host < hosts; ++host) {
      if (devices[host].revents != 0) Receive(host);
    }
  }
  return 0;
}
