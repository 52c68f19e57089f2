#include "fabric/tcp/acknowledgements.h"

#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "common/clock.h"

namespace whale::fabric::tcp {

namespace {

// The fields of the kernel's tcp_info that are needed. The C library's has only
// the oldest, and <linux/tcp.h> cannot be included beside it.
struct KernelTcpInfo {
  uint32_t before_mss[4];
  uint32_t snd_mss;
  uint32_t rcv_mss;
  uint32_t unacked;
  uint32_t sacked;
  uint32_t before_last_data[5];
  uint32_t last_data_recv;  // ms ago
  uint32_t last_ack_recv;   // ms ago
  uint32_t before_rtt[2];
  uint32_t rtt;  // us
  uint32_t before_bytes_acked[12];
  uint64_t bytes_acked;
  uint64_t bytes_received;
  uint32_t before_notsent[2];
  uint32_t notsent_bytes;
  uint32_t min_rtt;  // us
  uint32_t before_delivered[10];
  uint32_t delivered;
  uint32_t before_snd_wnd[8];
  uint32_t snd_wnd;
};
static_assert(offsetof(KernelTcpInfo, rtt) == offsetof(tcp_info, tcpi_rtt));
static_assert(offsetof(KernelTcpInfo, last_data_recv) ==
              offsetof(tcp_info, tcpi_last_data_recv));
static_assert(sizeof(KernelTcpInfo) == 232);

// Before Linux 5.4, a closed window cannot be told from a lost host.
bool ReadInfo(int socket, KernelTcpInfo* info) {
  socklen_t length = sizeof(*info);
  return getsockopt(socket, IPPROTO_TCP, TCP_INFO, info, &length) == 0 &&
         length >= sizeof(*info);
}

// Without a route, data waits and is not sent.
bool WaitsAtOpenWindow(const KernelTcpInfo& info) {
  return (info.unacked > 0 || info.notsent_bytes > 0) &&
         info.snd_wnd >= info.snd_mss;
}

// Packets take memory, although nothing can be read.
bool HoldsPacketsOutOfOrder(int socket) {
  uint32_t memory[SK_MEMINFO_VARS] = {};
  socklen_t length = sizeof(memory);
  int readable = 0;
  return getsockopt(socket, SOL_SOCKET, SO_MEMINFO, memory, &length) == 0 &&
         memory[SK_MEMINFO_RMEM_ALLOC] > 0 &&
         ioctl(socket, FIONREAD, &readable) == 0 && readable == 0;
}

}  // namespace

// The minimum, because the mean includes delayed acknowledgements.
int64_t Acknowledgements::RoundTripNs(int socket) {
  KernelTcpInfo info{};
  if (!ReadInfo(socket, &info)) return 0;
  return int64_t{std::min(info.min_rtt, info.rtt)} * 1000;
}

// If this end has not read for a while, the peer may have waited for its
// window. That leaves bytes unread, or a frame that is only partly received.
int64_t Acknowledgements::QuietNs(int socket, bool is_in_frame) {
  KernelTcpInfo info{};
  int unread = 0;
  if (!ReadInfo(socket, &info) || ioctl(socket, FIONREAD, &unread) != 0)
    return INT64_MAX;
  const bool has_grown = std::exchange(bytes_received_, info.bytes_received) !=
                         info.bytes_received;
  if (unread > 0 || (is_in_frame && has_grown)) return 0;
  return int64_t{info.last_data_recv} * 1'000'000;
}

int64_t Acknowledgements::UnacknowledgedNs(int socket) {
  KernelTcpInfo info{};
  if (!ReadInfo(socket, &info)) return 0;
  const int64_t now_ns = BootClock().NowNs();
  const uint64_t progress = info.bytes_acked + info.delivered;
  if (std::exchange(progress_, progress) != progress) {
    progress_at_ns_ = now_ns - int64_t{info.last_ack_recv} * 1'000'000;
  }
  if (!WaitsAtOpenWindow(info)) return 0;
  const int64_t round_trip_ns = int64_t{info.rtt} * 1000;
  return std::max<int64_t>(now_ns - progress_at_ns_ - 2 * round_trip_ns, 0);
}

// The kernel of a stopped peer acknowledges a trickle of probes for a long
// time. So less than a few packets do not count.
bool Acknowledgements::WaitsForLink(int socket) {
  constexpr uint64_t kMinMovedBytes = 4096;
  KernelTcpInfo info{};
  if (!ReadInfo(socket, &info)) return false;
  const uint64_t before = std::exchange(bytes_acked_, info.bytes_acked);
  return WaitsAtOpenWindow(info) && info.bytes_acked >= before + kMinMovedBytes;
}

int64_t Acknowledgements::GapNs(int socket) {
  KernelTcpInfo info{};
  if (!ReadInfo(socket, &info) ||
      (info.sacked == 0 && !HoldsPacketsOutOfOrder(socket))) {
    gap_at_ = UINT64_MAX;
    return -1;
  }
  const int64_t now_ns = BootClock().NowNs();
  const uint64_t at = info.sacked > 0 ? info.bytes_acked : info.bytes_received;
  if (std::exchange(gap_at_, at) != at) gap_since_ns_ = now_ns;
  return now_ns - gap_since_ns_;
}

}  // namespace whale::fabric::tcp
