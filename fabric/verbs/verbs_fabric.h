// The `verbs` provider: libibverbs, for InfiniBand, RoCE v2 and soft-RoCE.
//
// Each connection is one RC queue pair; all of a fabric share a completion
// queue. Small or large, a WRITE goes from the caller's registered memory;
// messages are written in place into registered buffers and flow by credits, so
// that a receive queue cannot run empty. docs/hardware.md has the set-up of
// hosts, and fabric/verbs/README.md the costs; fabric/README.md
// says what each completion proves.
//
// Thread-safety: as Fabric. Ownership: everything of the adapter belongs to
// the fabric and goes with it.
#ifndef WHALE_FABRIC_VERBS_VERBS_FABRIC_H_
#define WHALE_FABRIC_VERBS_VERBS_FABRIC_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fabric/fabric.h"
#include "fabric/verbs/exchange.h"
#include "fabric/verbs/flush_choice.h"

namespace whale::fabric {

// A larger region is registered in pieces, each of which reaches into the next.
inline constexpr uint64_t kPieceBytes = uint64_t{16} << 30;
// The longest range of a region in pieces that one key covers for sure.
inline constexpr uint64_t kPieceOverlapBytes = uint64_t{1} << 30;

// Returns what one registration counts against the limit on locked memory.
constexpr uint64_t LockedBytes(uint64_t region_bytes) {
  if (region_bytes <= kPieceBytes + kPieceOverlapBytes) return region_bytes;
  const uint64_t overlaps =
      (region_bytes - kPieceOverlapBytes - 1) / kPieceBytes;
  return region_bytes + overlaps * kPieceOverlapBytes;
}
static_assert(LockedBytes(uint64_t{64} << 30) == uint64_t{67} << 30);

struct VerbsOptions {
  // --- Which port; see device.h. Given ones win. ---
  std::string device;          // "" any
  uint32_t port = 0;           // 0: any
  int gid_index = -1;          // -1: the best
  uint16_t partition_key = 0;  // InfiniBand's P_Key; 0: see partition.h
  // An IP address of this host, whose RoCE port is preferred. A fabric that
  // only calls sets it by the route to its first peer. One that listens, and is
  // no server, takes that of its address by default.
  std::string preferred_ip;
  // If that route decides, the first Connect blocks for up to `handshake_us`
  // until the peer's name is resolved. False: it fails meanwhile.
  bool waits_for_name = true;
  // --- The path, as ibv_modify_qp(3) has it ---
  uint32_t mtu_bytes = 0;        // 0: what both ports can
  uint32_t timeout = 14;         // resend after 4.096 us * 2^timeout or more
  uint32_t retry_count = 7;      // then the peer counts as gone
  uint32_t rnr_retry_count = 7;  // 7: for ever
  uint32_t traffic_class = 0;
  uint32_t service_level = 0;
  // Which interrupt wakes this fabric, modulo the number that the NIC has.
  uint32_t completion_vector = 0;
  // --- Sizes ---
  uint32_t max_connections = 256;
  // Requests of one connection that may be posted and not yet completed.
  uint32_t send_queue_depth = 128;
  // Messages and immediates of one connection that its receiver has not taken.
  uint32_t credits = 32;
  // A larger region is registered in pieces of this size, in parallel.
  uint64_t registration_piece_bytes = kPieceBytes;
  // From this size on, `inform` hears of each piece.
  uint64_t registration_tell_bytes = uint64_t{1} << 30;
  // As ShmOptions::handshake_us: how long a peer may take to answer.
  int64_t handshake_us = 5'000'000;

  // --- Remote flush; not part of ParseVerbsOptions but for `method` ---
  FlushNeeds flush;
  // For peers that ask by message, as in TcpOptions; `persist` is REQUIRED if
  // flush.durable.
  std::function<uint64_t(const std::byte* address, size_t length_bytes)>
      persist;
  std::function<bool(uint64_t ticket)> is_durable;

  // --- Clients; see adapter.h ---
  // A caller that is accepted without TrustPeer is a client. Its queue pair
  // permits no one-sided request. Not part of ParseVerbsOptions.
  bool serves_clients = false;
  // False saves the second registration of memory with ClientUse::kSource.
  bool separate_client_domain = true;

  // Called once, from Poll, Wait or Connect, when the device has failed or has
  // another address. The fabric then makes no more connections. Without this
  // function, the next connection opens the device again instead; earlier
  // grants are void then.
  std::function<void(const absl::Status& why)> on_failure;
  // What was chosen, and what takes time; for the log.
  std::function<void(std::string_view text)> inform;
};

// "device=mlx5_0,port=1,gid-index=3,mtu=4096,timeout=14,retries=7,
// rnr-retries=7,traffic-class=106,service-level=3,connections=256,depth=128,
// credits=32,dial-ms=5000,flush=auto,ddio=off,pkey=0x8001,client-domain=own";
// each may be omitted. kInvalidArgument: unknown or out of range.
absl::StatusOr<VerbsOptions> ParseVerbsOptions(std::string_view text);

// Returns for how long a NIC with these options may repeat a lost packet.
int64_t MaxRetryNs(const VerbsOptions& options);

// On kernels that do not copy pinned pages at fork(), the parent's next store
// would move its buffers away from the NIC. There, this keeps memory that is
// registered from now on out of children (ibv_fork_init(3)). It is for clients:
// servers do not fork, and it would refuse to register a part of a device-dax.
void ProtectVerbsFromFork();

// The IP address of the GID that a fabric with these options would take; empty
// on InfiniBand. Or why there can be none: what `auto` goes by.
absl::StatusOr<std::string> VerbsHostAddress(const VerbsOptions& options);

// A verbs fabric, and what it was made of, for status and metrics.
class VerbsFabric : public Fabric {
 public:
  // "mlx5_0 port 1, RoCE v2, GID 3 (10.0.0.1), MTU 4096, flush into it: read
  // after write": what was taken.
  virtual std::string description() const = 0;
  // Requests posted to the adapter since the start, by kind, and the doorbells
  // that took.
  struct Counters {
    uint64_t writes = 0;
    uint64_t probes = 0;  // WRITEs of no bytes; not among `writes`
    uint64_t writes_with_imm = 0;
    uint64_t reads = 0;
    uint64_t flushes = 0;  // by whatever method
    uint64_t messages = 0;
    uint64_t credit_messages = 0;
    uint64_t doorbells = 0;
    uint64_t receives = 0;     // completions of the receive queues
    uint64_t connections = 0;  // open now
  };
  virtual Counters counters() const = 0;
  // Tries on-demand paging, which pools on fs-dax need. Errors: kUnimplemented,
  // with the reason.
  virtual absl::Status CheckOnDemandPaging() const = 0;
};

// Errors: kNotFound (no such device or port, none active), kInvalidArgument,
// kResourceExhausted (memlock: names the cure), kUnimplemented (built without
// libibverbs).
absl::StatusOr<std::unique_ptr<VerbsFabric>> CreateVerbsFabric(
    const VerbsOptions& options, std::unique_ptr<Exchange> exchange);

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_VERBS_VERBS_FABRIC_H_
