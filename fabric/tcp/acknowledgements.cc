#include "fabric/tcp/acknowledgements.h"

// The C library's tcp_info has only the oldest fields. The two headers exclude
// each other, so this file is no part of a unity build.
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "common/clock.h"

namespace whale::fabric::tcp {

int64_t Acknowledgements::UnacknowledgedNs(int socket) {
  tcp_info info{};
  socklen_t length = sizeof(info);
  // Before Linux 5.4, a closed window cannot be told from a lost host.
  if (getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &length) != 0 ||
      length < offsetof(tcp_info, tcpi_snd_wnd) + sizeof(info.tcpi_snd_wnd)) {
    return 0;
  }
  const int64_t now_ns = BootClock().NowNs();
  const uint64_t progress = info.tcpi_bytes_acked + info.tcpi_delivered;
  if (std::exchange(progress_, progress) != progress) {
    progress_at_ns_ = now_ns - int64_t{info.tcpi_last_ack_recv} * 1'000'000;
  }
  // Without a route, data waits and is not sent.
  const bool waits = info.tcpi_unacked > 0 || info.tcpi_notsent_bytes > 0;
  if (!waits || info.tcpi_snd_wnd < info.tcpi_snd_mss) return 0;
  const int64_t round_trip_ns = int64_t{info.tcpi_rtt} * 1000;
  return std::max<int64_t>(now_ns - progress_at_ns_ - 2 * round_trip_ns, 0);
}

}  // namespace whale::fabric::tcp
