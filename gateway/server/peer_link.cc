#include "gateway/server/peer_link.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <optional>
#include <span>
#include <system_error>

#include "common/name_cache.h"
#include "common/socket_address.h"
#include "fabric/tcp/sockets.h"
#include "gateway/state/client_hosts.h"

namespace whale::gateway {
namespace {

constexpr int64_t kPeerIntervalNs = 500'000'000;
// Longer than the default lease, for which an isolated server may serve probes.
constexpr int64_t kPeerTimeoutNs = 3'000'000'000;
constexpr int64_t kPeerLookupNs = 50'000'000;
// The kernel must not give up first: that would look as if the peer had closed.
constexpr int64_t kDeadPeerSocketUs = 60'000'000;
// A client takes up to 14 bytes.
constexpr size_t kMaxPeerReplyBytes = 16 * ClientHosts::kMaxHosts;
constexpr size_t kMaxQuotedBytes = 1024;
// A peer tells its clients once it has asked this gateway, if it ever does.
constexpr int64_t kMaxHastyQuestions = 30;

}  // namespace

pollfd PeerLink::awaited() const {
  if (dialing_.valid()) return {.fd = dialing_.get(), .events = POLLOUT};
  // A question or a handshake always fits into the socket's buffer.
  return {.fd = stream_ == nullptr ? -1 : stream_->fd(), .events = POLLIN};
}

void PeerLink::Advance(int64_t now_ns, bool has_event) {
  if (dialing_.valid() && has_event) OnDialed(now_ns);
  if (!is_asking_ && now_ns >= due_ns_) Ask(now_ns);
  // Before the timeout, because this process may have been paused.
  if (stream_ != nullptr && (has_event || is_asking_)) Transfer(now_ns);
  if (is_asking_ && now_ns >= due_ns_) Fail("no reply within 3 s", now_ns);
}

bool PeerLink::awaits_clients() const {
  if (due_ns_ == INT64_MAX || !trouble_.empty()) return false;
  return peer_.report.id == 0 ||
         (peer_.report.clients == nullptr && replies_ < kMaxHastyQuestions);
}

void PeerLink::Retire() {
  replies_ = 0;
  dialing_ = FileDescriptor();
  stream_.reset();
  is_asking_ = false;
  due_ns_ = INT64_MAX;
}

void PeerLink::Ask(int64_t now_ns) {
  is_asking_ = true;
  due_ns_ = now_ns + kPeerTimeoutNs;
  unsent_ = "SENTINEL PEER " + secret_ + "\r\n";
  received_.clear();
  if (stream_ == nullptr) Dial(now_ns);
}

void PeerLink::Dial(int64_t now_ns) {
  const KnownName name = NameCache::Shared().Ask(peer_.listed);
  if (name.addresses.empty()) {
    // The first lookup is no trouble yet.
    const bool is_first =
        name.is_resolving && peer_.silent_since_ns == INT64_MAX;
    Fail(is_first ? "" : name.why_none, now_ns);
    if (is_first) due_ns_ = now_ns + kPeerLookupNs;
    return;
  }
  const SocketAddress& to = name.addresses[dials_++ % name.addresses.size()];
  dialing_ = fabric::tcp::OpenSocket(to.family(), kDeadPeerSocketUs);
  if (!dialing_.valid() ||
      (connect(dialing_.get(), to.get(), to.length_bytes) != 0 &&
       errno != EINPROGRESS)) {
    Fail(std::generic_category().message(errno), now_ns);
  }
}

void PeerLink::OnDialed(int64_t now_ns) {
  int error = 0;
  socklen_t length = sizeof(error);
  getsockopt(dialing_.get(), SOL_SOCKET, SO_ERROR, &error, &length);
  if (error != 0) return Fail(std::generic_category().message(error), now_ns);
  own_ip_ = LocalAddressOf(dialing_.get()).Numeric().host;
  FileDescriptor socket = std::exchange(dialing_, FileDescriptor());
  stream_ =
      tls_ == nullptr
          ? fabric::tcp::MakePlainStream(std::move(socket), &no_limit_)
          : tls_->Connect(std::move(socket), peer_.listed.host, &no_limit_);
}

void PeerLink::OnReply(const std::string& line, int64_t now_ns) {
  std::optional<PeerReport> report =
      line.starts_with('+') && line.size() <= kMaxPeerReplyBytes
          ? PeerReport::Parse(line.substr(1))
          : std::nullopt;
  if (!report) {
    peer_.report.is_ready = false;
    return Fail("it replies " + line.substr(0, kMaxQuotedBytes), now_ns);
  }
  peer_.report = *std::move(report);
  peer_.silent_since_ns = INT64_MAX;
  trouble_.clear();
  is_asking_ = false;
  due_ns_ = now_ns + (awaits_clients() ? kPeerLookupNs : kPeerIntervalNs);
  ++replies_;
}

void PeerLink::Transfer(int64_t now_ns) {
  std::array<char, 16 * 1024> buffer;
  fabric::tcp::Moved moved;
  // TLS may hold bytes of which poll does not tell.
  do {
    moved = stream_->Receive(std::as_writable_bytes(std::span(buffer)));
    received_.append(buffer.data(), moved.bytes);
  } while (moved.bytes > 0 && !moved.is_blocked && !moved.is_over &&
           received_.size() <= kMaxPeerReplyBytes);
  const size_t end = received_.find("\r\n");
  if (end != std::string::npos || received_.size() > kMaxPeerReplyBytes) {
    OnReply(std::exchange(received_, {}).substr(0, end), now_ns);
    if (stream_ == nullptr) return;
  }
  if (moved.is_over) return OnClosed(now_ns);
  if (unsent_.empty()) return;
  const iovec piece{unsent_.data(), unsent_.size()};
  const fabric::tcp::Moved sent = stream_->Send(std::span(&piece, 1));
  unsent_.erase(0, sent.bytes);
  if (sent.is_over) OnClosed(now_ns);
}

// The peer has crashed, stops, or is no longer ready. Its clients are about to
// ask for another master, so this counts at once.
void PeerLink::OnClosed(int64_t now_ns) {
  peer_.report.is_ready = false;
  Fail(stream_->why_over().empty() ? "it has closed the connection"
                                   : stream_->why_over(),
       now_ns);
}

void PeerLink::Fail(std::string why, int64_t now_ns) {
  Retire();
  trouble_ = std::move(why);
  if (peer_.silent_since_ns == INT64_MAX) peer_.silent_since_ns = now_ns;
  due_ns_ = now_ns + kPeerIntervalNs;
}

}  // namespace whale::gateway
