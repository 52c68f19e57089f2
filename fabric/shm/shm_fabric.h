// The `shm` provider: processes of one host over shared memory.
//
// A WRITE is a copy into the peer's memory while it is posted, a message is
// written straight into the peer's ring; the kernel takes part only in
// connecting, in handing over descriptors, and in waking who sleeps. Peers are
// processes of one machine that the socket's mode lets connect; they may die at
// any instruction, and what they send is not believed.
// fabric/README.md says what a WRITE's completion means here:
// visible, and durable in the domain `process`. Where memory needs more, its
// owner's worker flushes for its peers.
//
// Thread-safety: as Fabric. Ownership: all memory is by descriptor; nothing is
// left behind by kill -9 but the socket and its lock file, which the next
// listener there removes.
#ifndef WHALE_FABRIC_SHM_SHM_FABRIC_H_
#define WHALE_FABRIC_SHM_SHM_FABRIC_H_

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "fabric/fabric.h"

namespace whale::fabric {

struct ShmOptions {
  // Where to listen, e.g. DIR/run/server-1.sock; empty: only connects. Only a
  // fabric that listens registers plain files (pools).
  std::string listen_path;
  // Group whose members may connect, too; none: only this process's user and
  // root. They must be able to reach the directory as well.
  std::optional<gid_t> socket_group;
  // Of the message ring of each direction; a power of two from 32 KiB.
  size_t ring_bytes = 256 * 1024;
  uint32_t max_connections = 1024;
  // Requests of one connection that may be posted and not yet completed.
  uint32_t send_queue_depth = 1024;
  // How long Revoke waits for a peer that is copying just now. A stopped one
  // is not waited for.
  int64_t revoke_wait_us = 20'000;
  // How long this side waits for a peer that owes it something: a hello, an
  // answer to a call, memory that it granted (shm/connection.h lists all).
  int64_t handshake_us = 5'000'000;

  // As in TcpOptions.
  std::function<uint64_t(const std::byte* address, size_t length_bytes)>
      persist;
  std::function<bool(uint64_t ticket)> is_durable;
};

// Errors: kInvalidArgument (options, path too long), kFailedPrecondition
// (address in use), kNotFound (directory), kPermissionDenied,
// kResourceExhausted (descriptors, memory).
absl::StatusOr<std::unique_ptr<Fabric>> CreateShmFabric(
    const ShmOptions& options);

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_SHM_SHM_FABRIC_H_
