#include "bench/floor/tcp_floor.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "bench/monotonic.h"
#include "common/socket_address.h"
#include "common/status_macros.h"

namespace whale::bench::floor {
namespace {

void AwaitInput(const FileDescriptor& socket) {
  pollfd source{.fd = socket.get(), .events = POLLIN};
  poll(&source, 1, -1);
}

}  // namespace

TcpFloor::TcpFloor(const FloorOptions& options)
    : options_(options),
      batch_(options.depth * options.value_bytes, 'v'),
      lines_(options.backups + 1),
      spin_(&clock_, options.most_spin_ns) {}

absl::Status TcpFloor::Connect() {
  WHALE_ASSIGN_OR_RETURN(const FileDescriptor listener,
                         ListenOn({"127.0.0.1", 0}));
  const SocketAddress address = LocalAddressOf(listener.get());
  for (Line& line : lines_) {
    line.asks = FileDescriptor(socket(AF_INET, SOCK_STREAM, 0));
    if (connect(line.asks.get(), address.get(), address.length_bytes) != 0) {
      return absl::ErrnoToStatus(errno, "cannot connect to 127.0.0.1");
    }
    AwaitInput(listener);
    line.answers = FileDescriptor(accept(listener.get(), nullptr, nullptr));
    if (!line.answers.valid())
      return absl::ErrnoToStatus(errno, "cannot accept a connection");
    const int on = 1;
    for (const int end : {line.asks.get(), line.answers.get()}) {
      setsockopt(end, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    }
  }
  return absl::OkStatus();
}

void TcpFloor::Disconnect() {
  for (const Line& line : lines_) shutdown(line.asks.get(), SHUT_RDWR);
}

bool TcpFloor::Send(const FileDescriptor& socket, size_t bytes) {
  return send(socket.get(), batch_.data(), bytes, MSG_NOSIGNAL) ==
         static_cast<ssize_t>(bytes);
}

bool TcpFloor::Receive(const FileDescriptor& socket, size_t bytes) {
  while (bytes > 0) {
    const ssize_t got = recv(socket.get(), batch_.data(), bytes, MSG_DONTWAIT);
    if (got > 0) {
      bytes -= got;
      spin_.OnWork(clock_.NowNs());
    } else if (got == 0 || errno != EAGAIN) {
      return false;
    } else if (!spin_.KeepLooking(clock_.NowNs())) {
      spin_.OnSleep();
      AwaitInput(socket);
    }
  }
  return true;
}

void TcpFloor::RunPrimary() {
  const FileDescriptor& client = lines_.back().answers;
  while (Receive(client, batch_.size())) {
    for (uint32_t b = 0; b < options_.backups; ++b) {
      if (!Send(lines_[b].asks, batch_.size())) return;
    }
    for (uint32_t b = 0; b < options_.backups; ++b) {
      if (!Receive(lines_[b].asks, 1)) return;
    }
    if (!Send(client, 1)) return;
  }
}

void TcpFloor::RunBackup(uint32_t index) {
  const FileDescriptor& primary = lines_[index].answers;
  while (Receive(primary, batch_.size()) && Send(primary, 1)) {
  }
}

bool TcpFloor::Put(uint64_t count, Histogram* latency_ns) {
  const FileDescriptor& primary = lines_.back().asks;
  while (count > 0) {
    const int64_t start_ns = MonotonicNs();
    if (!Send(primary, batch_.size()) || !Receive(primary, 1)) return false;
    const int64_t took_ns = MonotonicNs() - start_ns;
    const uint64_t done = std::min<uint64_t>(count, options_.depth);
    for (uint64_t i = 0; i < done; ++i) latency_ns->Record(took_ns);
    count -= done;
  }
  return true;
}

absl::StatusOr<ycsb::PhaseResult> TcpFloor::RunClient() {
  Histogram unused;
  const bool is_warm = Put(options_.warmup, &unused);
  ycsb::PhaseResult result;
  auto& stats = result.kinds[static_cast<int>(ycsb::OperationKind::kUpdate)];
  const int64_t start_ns = MonotonicNs();
  if (!is_warm || !Put(options_.operations, &stats.latency_ns)) {
    return absl::UnavailableError("the connection to the primary broke");
  }
  result.elapsed_ns = MonotonicNs() - start_ns;
  result.operations = stats.ok = options_.operations;
  return result;
}

}  // namespace whale::bench::floor
