// A connection on which a gateway asks one peer for its report, twice a second.
//
// It uses the peer's port for Redis clients, and needs no token. Nothing
// blocks, so a dead peer or name server delays no other link.
//
// Thread-safety: none. Ownership: the TLS context outlives the link.
#ifndef WHALE_GATEWAY_SERVER_PEER_LINK_H_
#define WHALE_GATEWAY_SERVER_PEER_LINK_H_

#include <poll.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "common/file_descriptor.h"
#include "fabric/tcp/stream.h"
#include "fabric/tcp/tls.h"
#include "gateway/state/peers.h"

namespace whale::gateway {

class PeerLink {
 public:
  // `tls`: null for plaintext. `secret`: of the own id.
  PeerLink(HostPort listed, fabric::tcp::TlsContext* tls, std::string secret)
      : tls_(tls),
        secret_(std::move(secret)),
        peer_{.listed = std::move(listed)} {}
  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;

  // Call it when `awaited` has an event, and at `due_ns`.
  void Advance(int64_t now_ns, bool has_event);
  pollfd awaited() const;
  int64_t due_ns() const { return due_ns_; }
  void AskNow() {
    if (!is_asking_ && stream_ != nullptr) due_ns_ = 0;
  }
  // Closes the connection for good.
  void Retire();

  const Peer& peer() const { return peer_; }
  // The peer has not told its clients, and probably will in a moment.
  bool awaits_clients() const;
  // Of this end of the last connection. Empty: there was none.
  const std::string& own_ip() const { return own_ip_; }
  // Why the last question has failed. Empty: it has not.
  const std::string& trouble() const { return trouble_; }

 private:
  void Ask(int64_t now_ns);
  void Dial(int64_t now_ns);
  void OnDialed(int64_t now_ns);
  void Transfer(int64_t now_ns);
  void OnReply(const std::string& line, int64_t now_ns);
  void OnClosed(int64_t now_ns);
  void Fail(std::string why, int64_t now_ns);

  fabric::tcp::TlsContext* const tls_;
  const std::string secret_;
  const std::function<size_t(size_t)> no_limit_;
  Peer peer_;
  std::string own_ip_;
  std::string trouble_;

  FileDescriptor dialing_;  // until it becomes the stream
  std::unique_ptr<fabric::tcp::Stream> stream_;
  size_t dials_ = 0;  // each takes the next of the name's addresses
  std::string unsent_;
  std::string received_;
  int64_t replies_ = 0;  // on this connection
  bool is_asking_ = false;
  int64_t due_ns_ = 0;  // of the reply, or else of the next question
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_PEER_LINK_H_
