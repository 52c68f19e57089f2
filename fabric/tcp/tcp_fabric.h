// The `tcp` provider: ordinary machines, over TCP.
//
// Requests travel as frames (frames.h). The peer's worker carries them out
// inside its Poll and Wait, and there is no thread on the data path. So a peer
// whose worker does neither answers nobody. fabric/README.md says
// what a WRITE's completion means here: visible.
//
// Thread-safety: as Fabric. Ownership: sockets and buffers belong to the fabric
// and end with it.
#ifndef WHALE_FABRIC_TCP_TCP_FABRIC_H_
#define WHALE_FABRIC_TCP_TCP_FABRIC_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "fabric/fabric.h"

namespace whale::fabric {

// Texts in PEM, as for the control plane.
struct TcpTls {
  std::string ca;           // that signed the certificates of the peers
  std::string certificate;  // own, and those between it and the authority
  std::string key;
  // Asked before each handshake for the texts to use instead. It returns the
  // same pointer while they are unchanged. None: they never change.
  std::function<std::shared_ptr<const TcpTls>()> renewed;
};

// A fabric takes memory only for the connections that it has.
inline constexpr uint32_t kMaxTcpConnections = 32768;

struct TcpOptions {
  // HOST:PORT to listen on, port 0 for any free one. Empty: only connects.
  std::string listen_address;
  // HOST:PORT that peers connect to, if it is not the one above. Port 0: the
  // port that the fabric listens on.
  std::string advertised_address;
  // Both sides of a connection need TLS, or neither.
  std::optional<TcpTls> tls;
  // Without TLS, the fabric reaches this machine only, unless this is set.
  bool allow_plaintext = false;
  uint32_t max_connections = 1024;
  // Requests of one connection that may be posted and not yet completed.
  uint32_t send_queue_depth = 1024;
  // While the buffers of all connections take so much, no long message is sent,
  // and those that arrive in parts are cut. Meanwhile, each connection's extra
  // buffer for TLS is limited to 16 KiB. And instead of copying values above 4
  // KiB into replies, the server sends them separately, into the client's own
  // buffer.
  size_t long_message_bytes = 32 << 20;
  // The longest time that a peer may take to resolve, connect and answer.
  int64_t handshake_us = 5'000'000;
  // A peer that acknowledges nothing for so long counts as gone.
  int64_t dead_peer_us = 10'000'000;

  // Starts to make memory durable for a peer that posts kRemoteFlush, and
  // returns a ticket. None: the memory only has to survive the end of the
  // process, and WRITEs need no flush.
  std::function<uint64_t(const std::byte* address, size_t length_bytes)>
      persist;
  // Returns true if what has this ticket is durable. The peer is answered then.
  // Asked in each Poll and Wait; call Wake() when more has become durable.
  // None: all is durable at once.
  std::function<bool(uint64_t ticket)> is_durable;

  // Is told of each caller whose TLS handshake has failed. It must not block.
  std::function<void(const std::string& caller, const std::string& why)>
      on_failed_handshake;

  // For tests: returns how many bytes a system call may move, from 1 to
  // `wanted`. None: all.
  std::function<size_t(size_t wanted)> limit_transfer;
};

// Errors: kInvalidArgument (options, an address that is not of this machine),
// kFailedPrecondition (the port is in use), kResourceExhausted (descriptors).
absl::StatusOr<std::unique_ptr<Fabric>> CreateTcpFabric(
    const TcpOptions& options);

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_TCP_TCP_FABRIC_H_
