// The one service of the test guest: a counter in memory and on the disk, for
// TCP clients on port 7000. Each request is a line, and so is each reply.
//
//   next   adds 1, replies with the number, and stores it in a new file
//   check  "clean N" if e2fsck finds no fault and the disk has the number N
//          that memory has
//   work   starts a load that dirties memory; replies with its rounds so far
//   rest   stops the load
//   off    powers the guest off
#define _GNU_SOURCE
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/socket.h>
#include <unistd.h>

enum { kPort = 7000, kClients = 16, kPageWords = 512, kLoadPages = 1792 };

static long counter;
static int is_working;
static long rounds;
static volatile uint64_t load[kLoadPages][kPageWords];  // 7 MiB

static void Need(int is_ok, const char* what) {
  if (is_ok) return;
  perror(what);
  exit(1);
}

static long Stored(void) {
  char text[32] = "";
  const int file = open("/disk/counter", O_RDONLY);
  if (file < 0) return 0;
  Need(read(file, text, sizeof text - 1) >= 0, "read");
  close(file);
  return strtol(text, NULL, 10);
}

// Allocates and frees an inode and a block each time, so that a disk that is
// older or newer than memory is corrupt.
static void Store(void) {
  const int file = open("/disk/new", O_WRONLY | O_CREAT | O_EXCL, 0600);
  Need(file >= 0 && dprintf(file, "%ld\n", counter) > 0 && fsync(file) == 0,
       "write");
  close(file);
  Need(rename("/disk/new", "/disk/counter") == 0, "rename");
}

static void Mount(void) {
  Need(mount("/dev/vda", "/disk", "ext4", 0, "errors=panic") == 0, "mount");
}

// The kernel forgets what it has cached of a disk that nobody has open.
static void Check(int client) {
  Need(umount("/disk") == 0, "umount");
  // NOLINTNEXTLINE(bugprone-command-processor): a constant command
  const int status = system("e2fsck -fn /dev/vda >/fsck.log 2>&1");
  Mount();
  const long stored = Stored();
  if (status == 0 && stored == counter) {
    dprintf(client, "clean %ld\n", counter);
  } else {
    dprintf(client, "corrupt: e2fsck %d, disk %ld, memory %ld\n", status,
            stored, counter);
  }
}

static void Work(void) {
  for (int i = 0; i < 16; ++i, ++rounds) {
    for (int word = 0; word < kPageWords; word += 8) {
      load[rounds % kLoadPages][word] += (uint64_t)rounds + 1;
    }
  }
}

// Returns 0 if the client has left.
static int Serve(int client) {
  char line[16] = "";
  if (read(client, line, sizeof line - 1) <= 0) return 0;
  if (strcmp(line, "next\n") == 0) {
    // The reply comes first, so that a client can kill the guest before any
    // checkpoint has even the request.
    dprintf(client, "%ld\n", ++counter);
    Store();
  } else if (strcmp(line, "check\n") == 0) {
    Check(client);
  } else if (strcmp(line, "off\n") == 0) {
    Need(umount("/disk") == 0, "umount");
    reboot(RB_POWER_OFF);
  } else {
    is_working = strcmp(line, "work\n") == 0;
    dprintf(client, "%ld\n", rounds);
  }
  return 1;
}

int main(void) {
  Mount();
  counter = Stored();
  const struct sockaddr_in address = {.sin_family = AF_INET,
                                      .sin_port = htons(kPort)};
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  Need(listener >= 0 &&
           bind(listener, (const struct sockaddr*)&address, sizeof address) ==
               0 &&
           listen(listener, kClients) == 0,
       "listen");
  puts("counter: ready");
  fflush(stdout);

  // Clients of a killed QEMU never say goodbye, so the oldest one makes way.
  struct pollfd sockets[kClients + 1];
  for (int i = 0; i <= kClients; ++i) {
    sockets[i] = (struct pollfd){i == kClients ? listener : -1, POLLIN, 0};
  }
  for (int oldest = 0;;) {
    for (int i = 0; is_working && i < 64; ++i) Work();
    if (poll(sockets, kClients + 1, is_working ? 0 : -1) <= 0) continue;
    for (int i = 0; i < kClients; ++i) {
      if (sockets[i].revents != 0 && !Serve(sockets[i].fd)) {
        close(sockets[i].fd);
        sockets[i].fd = -1;
      }
    }
    if (sockets[kClients].revents != 0) {
      if (sockets[oldest].fd >= 0) close(sockets[oldest].fd);
      sockets[oldest].fd = accept(listener, NULL, NULL);
      oldest = (oldest + 1) % kClients;
    }
  }
}
