// For LD_PRELOAD: TCP_INFO reports a round trip of at least 2 ms, so that
// servers on loopback treat each other as those of other zones.
#define _GNU_SOURCE
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stddef.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static const unsigned kRoundTripUs = 2000;

int getsockopt(int fd, int level, int name, void* value, socklen_t* length) {
  const long result = syscall(SYS_getsockopt, fd, level, name, value, length);
  if (result == 0 && level == IPPROTO_TCP && name == TCP_INFO &&
      *length > offsetof(struct tcp_info, tcpi_min_rtt)) {
    struct tcp_info* const info = value;
    if (info->tcpi_rtt < kRoundTripUs) info->tcpi_rtt = kRoundTripUs;
    if (info->tcpi_min_rtt < kRoundTripUs) info->tcpi_min_rtt = kRoundTripUs;
  }
  return (int)result;
}
