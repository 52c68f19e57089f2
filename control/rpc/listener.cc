#include "control/rpc/listener.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/socket_address.h"
#include "common/status_macros.h"

namespace whale::control {
namespace {

// For the store, logs, certificates and HTTP; at most a quarter of all.
constexpr int kReservedFiles = 128;
// A connection that is shut down keeps its descriptor for a moment. So many
// callers can get in meanwhile; at most an eighth of all files.
constexpr int kSpareFiles = 64;
// A peer with a call under way pings every 5 s (channel.h).
constexpr uint32_t kIdleConnectionMs = 7000;
constexpr int kAcceptPauseMs = 50;

std::atomic<uint64_t> refused_callers = 0;

int OpenFileLimit() {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  return static_cast<int>(std::min<rlim_t>(limit.rlim_cur, INT_MAX));
}

bool HasEvent(int descriptor, int16_t events) {
  pollfd watched{descriptor, events, 0};
  return poll(&watched, 1, 0) > 0;
}

// Either wildcard stands for both families, if the machine has them.
absl::StatusOr<FileDescriptor> ListenLikeGrpc(const HostPort& address) {
  if (address.host != "0.0.0.0" && address.host != "::")
    return ListenOn(address);
  absl::StatusOr<FileDescriptor> both = ListenOn({"::", address.port});
  if (both.ok()) return both;
  return ListenOn({"0.0.0.0", address.port});
}

}  // namespace

absl::StatusOr<std::unique_ptr<Listener>> Listener::Open(
    const std::string& address) {
  WHALE_ASSIGN_OR_RETURN(const HostPort name, ParseHostPort(address, 0));
  WHALE_ASSIGN_OR_RETURN(const auto addresses, ResolveAddress(name));
  std::unique_ptr<Listener> listener(new Listener());
  listener->stop_ = FileDescriptor(eventfd(0, EFD_CLOEXEC));
  if (!listener->stop_.valid()) return absl::ErrnoToStatus(errno, "eventfd");
  listener->port_ = name.port;
  absl::Status failure;
  for (const SocketAddress& one : addresses) {
    auto socket = ListenLikeGrpc({one.Numeric().host, listener->port_});
    failure.Update(socket.status());
    if (!socket.ok()) continue;
    listener->port_ = LocalAddressOf(socket->get()).Numeric().port;
    listener->sockets_.push_back(*std::move(socket));
  }
  if (listener->sockets_.empty()) return failure;
  return listener;
}

Listener::~Listener() {
  if (!thread_.joinable()) return;
  eventfd_write(stop_.get(), 1);
  thread_.join();
}

uint64_t Listener::refusals() { return refused_callers; }

void Listener::Start(Take take, Warn warn, MapWatchers* watchers) {
  watchers_ = watchers;
  take_ = std::move(take);
  warn_ = std::move(warn);
  thread_ = std::thread([this] { Run(); });
}

void Listener::Run() {
  std::vector<pollfd> watched = {{stop_.get(), POLLIN, 0}};
  watched.reserve(1 + sockets_.size());
  for (const FileDescriptor& socket : sockets_) {
    watched.push_back({socket.get(), POLLIN, 0});
  }
  while (watched[0].revents == 0) {
    if (poll(watched.data(), watched.size(), -1) <= 0) continue;
    for (size_t i = 1; i < watched.size(); ++i) {
      if (watched[i].revents != 0 && !Accept(watched[i].fd)) {
        poll(watched.data(), 1, kAcceptPauseMs);
      }
    }
  }
}

// The newest caller goes first. In a crowd, the oldest are about to time out
// and call again, so in their order nobody would ever get in.
bool Listener::Accept(int listener) {
  const int limit = OpenFileLimit();
  const int end = limit - std::min(kReservedFiles, limit / 4);
  std::deque<int> waiting;
  bool may_continue = true;
  while (!HasEvent(stop_.get(), POLLIN)) {
    const int socket =
        accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    may_continue = socket >= 0 || errno == EAGAIN || errno == ECONNABORTED;
    // The kernel hands out the lowest free number, so all below it are in use.
    if (socket >= end) {
      close(socket);
      ++refused_callers;
      FreeFiles(limit, /*has_refused=*/true);
    } else if (socket >= 0) {
      if (socket >= end - std::min(kSpareFiles, limit / 8))
        FreeFiles(limit, /*has_refused=*/false);
      waiting.push_back(socket);
      continue;
    }
    for (; !waiting.empty() && HasEvent(waiting.front(), POLLRDHUP);
         waiting.pop_front()) {
      close(waiting.front());
    }
    if (waiting.empty()) break;
    const int on = 1;
    setsockopt(waiting.back(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (watchers_ != nullptr) watchers_->OnAccepted(waiting.back());
    take_(listener, waiting.back());
    waiting.pop_back();
  }
  for (const int socket : waiting) close(socket);
  return may_continue;
}

void Listener::FreeFiles(int open_files, bool has_refused) {
  const auto now = std::chrono::steady_clock::now();
  if (warn_ && now >= warn_at_) {
    warn_at_ = now + std::chrono::minutes(1);
    warn_(absl::StrCat(has_refused
                           ? "refused a connection, and closes idle ones"
                           : "closes idle connections",
                       ": the limit of ", open_files,
                       " open files is nearly reached; each client "
                       "takes one, so raise it (LimitNOFILE, ulimit -Hn)"));
  }
  // The program that is closed may come back before a refused caller does.
  for (int i = 0; i < (has_refused ? 2 : 1) && watchers_ != nullptr; ++i)
    watchers_->CloseOne();
  if (now < sweep_at_) return;
  for (int descriptor = 0; descriptor < open_files; ++descriptor) {
    CloseIfIdle(descriptor);
  }
  sweep_at_ = std::chrono::steady_clock::now() + std::chrono::seconds(1);
}

void Listener::CloseIfIdle(int descriptor) const {
  const auto is_idle = [this](int socket) {
    tcp_info info{};
    socklen_t bytes = sizeof(info);
    return getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &bytes) == 0 &&
           info.tcpi_state == TCP_ESTABLISHED &&
           info.tcpi_last_data_recv >= kIdleConnectionMs &&
           LocalAddressOf(socket).Numeric().port == port_;
  };
  if (!is_idle(descriptor)) return;
  // gRPC may close the number at any time, and another socket may get it.
  const FileDescriptor copy(fcntl(descriptor, F_DUPFD_CLOEXEC, 0));
  if (copy.valid() && is_idle(copy.get())) shutdown(copy.get(), SHUT_RDWR);
}

}  // namespace whale::control
