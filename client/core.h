// The client's core. It turns operations into requests on the fabric, and
// replies into results. The SDK and the simulator run the same core.
//
// The core keeps the cluster's map, one connection per server, the client's
// ticket, and all unfinished operations. It retries an operation until its
// deadline, always with the same request number. So a write takes effect once
// (protocol, section 9).
//
// Thread-safety: none. Ownership: everything passed to the constructor outlives
// the core. Callbacks run inside Step().
#ifndef WHALE_CLIENT_CORE_H_
#define WHALE_CLIENT_CORE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/read_sink.h"
#include "client/rollback/footprint.h"
#include "common/clock.h"
#include "common/version.h"
#include "fabric/fabric.h"
#include "proto/control.pb.h"
#include "proto/wire.h"

namespace whale {
struct ScanOptions;
struct ScanResult;
}  // namespace whale

namespace whale::client {

// Asks the coordinator. Answers arrive by Core::OnMap, OnMapError and OnTicket,
// never inside these calls. The core asks again if no answer comes.
class MapSource {
 public:
  virtual ~MapSource() = default;
  // Requests the newest map. The answer may wait while `known_version` is the
  // newest.
  virtual void RequestMap(uint64_t known_version) = 0;
  virtual void RequestTicket(const proto::GetTicketRequest& request) = 0;
};

enum class OperationType : uint8_t {
  kGet,
  kPut,
  kDelete,
  kCompareAndPut,
  kDeleteIf,
  kSetLifetime,  // the value stays
  kIncrement,
  kAppend,  // `value` goes behind that of the key
  kWaitReplicated,
  kList  // a page of the keys that begin with `key`, from the cursor `value` on
};
enum class ReadLevel : uint8_t { kLinearizable, kSession, kStale };

struct Operation {
  OperationType type = OperationType::kGet;
  std::string_view key;    // copied by Submit
  std::string_view value;  // copied by Submit
  uint64_t expected_version = 0;
  int64_t increment = 0;
  // Writes: have an effect only if the key does not exist (puts only), exists,
  // or has this value.
  bool if_absent = false;
  bool if_present = false;
  std::optional<std::string_view> if_value;
  // Writes of one key, but for kIncrement and kAppend.
  bool returns_old = false;
  uint64_t most_keys = 0;  // kList; 0: as many as fit into an answer
  // Puts, kSetLifetime: the key is absent afterwards. 0: it stays.
  int64_t lifetime_ms = 0;
  // Writes of a value: the key keeps the lifetime that it has.
  bool keep_lifetime = false;
  bool full_durability = false;
  ReadLevel read_level = ReadLevel::kLinearizable;
  bool any_replica = false;  // reads: spread over the replicas
  uint32_t replica = 0;      // reads: only this server (tests); 0: any
  int64_t timeout_ns = 5'000'000'000;
  // The end of `lifetime_ms` in Unix time, for servers that take it; 0: none.
  uint64_t expires_ms = 0;
  wire::ListMode list_mode = wire::ListMode::kKeys;
  bool with_reserved = false;  // kList: see wire::kWithReserved
  bool typed = false;          // kPut, kCompareAndPut
};

// Checks the TTL of a write that sets or keeps one.
absl::Status CheckLifetime(const Operation& operation);

// Marks the status of a write that the key's typed value has prevented.
inline constexpr char kWrongTypePayload[] = "whale/wrong-type";
// Has the index of the condition that has failed a batch, as text.
inline constexpr char kFailedConditionPayload[] = "whale/failed-condition";

class BatchRequest;

struct OperationResult {
  // whale/client.h describes the codes. kNotFound and kFailedPrecondition are
  // answers, not failures.
  absl::Status status;
  // Gets; kList: a page (client/key_list.h); other writes: their answer, as
  // proto/wire.h describes it.
  std::string value;
  uint64_t version = 0;      // of the key; also of a failed compare (0: absent)
  uint32_t copies = 0;       // writes
  uint64_t lifetime_ms = 0;  // gets: what is left of it; 0: the key stays
  uint64_t expires_ms = 0;   // with a lifetime: wire::ExpiresAtOf
  uint64_t watermark = 0;    // gets: the commit watermark that they saw
  bool typed = false;        // gets
};

// Makes `result` that of a get which has found this, but for its status.
inline void TakeValue(const ValueView& found, OperationResult* result) {
  if (found.owner != nullptr) {
    result->value = std::move(*found.owner);
  } else {
    result->value.assign(found.value);
  }
  result->version = found.version;
  result->lifetime_ms = found.lifetime_ms;
  result->expires_ms = found.expires_ms;
  result->typed = found.typed;
}

struct CoreOptions {
  uint32_t max_in_flight = 256;      // writes per shard; more wait their turn
  uint64_t buffer_bytes = 16 << 20;  // registered, for large values
  uint64_t inline_value_max_bytes = 4096;
  uint64_t seed = 1;  // jitter, and the choice of a home replica
  VersionRange versions = SpokenVersions();
  bool primary_reads = false;             // as in whale::ClientOptions
  std::vector<std::string> own_ips = {};  // of this machine
};

// Whose operations these are.
struct Caller {
  const void* name = nullptr;  // for Core::Cancel
  int64_t waited_ns = 0;       // since the call; it counts for the timeout
};

class Core {
 public:
  // It may take the result. What it leaves is the core's to use again.
  using Done = absl::AnyInvocable<void(OperationResult&&)>;
  using ScanDone = absl::AnyInvocable<void(absl::StatusOr<ScanResult>&&)>;
  // Returns a callback that makes the given one run later, outside Step.
  using Defer = absl::AnyInvocable<Done(Done&&)>;

  // Gets with equal options can share a request. See Operation.
  struct GetOptions {
    bool operator==(const GetOptions&) const = default;

    int64_t timeout_ns = 5'000'000'000;
    Defer* defer = nullptr;  // null: the sink is called inside Step
    uint32_t replica = 0;
    ReadLevel read_level = ReadLevel::kLinearizable;
    bool any_replica = false;
  };

  Core(const CoreOptions& options, fabric::Fabric* fabric, Clock* clock,
       MapSource* maps);
  ~Core();

  // Starts an operation. `done` runs once, inside Step(), unless the core is
  // destroyed first. `done` may call Submit, but not Step.
  void Submit(const Operation& operation, Done&& done);
  // As Submit, for a kPut or kCompareAndPut whose value is the concatenation of
  // `pieces`. Client::PutPieces says which of them are copied.
  void SubmitPieces(const Operation& operation,
                    std::span<const std::string_view> pieces, Done&& done);
  // As Submit. With kFailedPrecondition, `version` of the result is the index
  // of the failed condition. Else see BatchRequest::offsets.
  void SubmitBatch(const BatchRequest& batch, bool full_durability,
                   int64_t timeout_ns, Done&& done);
  // As Submit, for a get that may share its request with others that start
  // before the next Step (client/get_bundler.h). `sink` gets the result with
  // `index`. `max_value_bytes`: see ReadSink::OnTooLong; 0: no limit.
  void Get(std::string_view key, const GetOptions& options, ReadSink* sink,
           uint32_t index, uint32_t max_value_bytes = 0);
  // As those of whale::Client.
  absl::Status Register(const fabric::Memory& memory);
  absl::Status Unregister(const void* data);
  // Reads a shard's log from an LSN on; 0: from the commit watermark. The
  // result has bytes as proto/wire.h describes them, at most `most_bytes` if
  // that is more than fits into a message, and `version`. `done`: as above.
  // The server may wait for records for `wait_ms`, which adds to the timeout.
  // It may leave out records that `filter` does not match
  // (logstore/log_filter.h).
  void ReadLog(uint32_t shard, uint64_t lsn, uint64_t most_bytes,
               int64_t timeout_ns, Done&& done, uint64_t wait_ms = 0,
               std::string_view filter = {});
  // As whale::Client::Scan; the timeout is that of all its requests together.
  // `done`: as above.
  void Scan(const ScanOptions& options, int64_t timeout_ns, ScanDone&& done);
  // The operations that `submit` starts are the caller's. Calls may nest.
  void OnBehalfOf(const Caller& caller, absl::FunctionRef<void()> submit);
  // The caller's unfinished operations are not sent any more, and end with
  // kCancelled in the next Step.
  void Cancel(const void* name);
  // Runs `done` after this time, as that of an operation.
  void Sleep(int64_t duration_ns, Done&& done);
  int64_t NowNs() const;
  // Sends, receives, retries, and ends operations whose deadline has passed.
  // Returns the number of callbacks that ran.
  size_t Step();
  // Latest time of the next Step, even if nothing arrives on the fabric.
  int64_t NextDeadlineNs() const;
  // Operations whose callback has not run. A bundle of gets is one.
  size_t in_flight() const;
  // Returns true if a server owes replies that has not sent the last one.
  bool AwaitsOthers() const;
  // Gets that the client's home has served as a backup.
  uint64_t gets_at_backups() const;

  // The answer to RequestMap. A map that is not newer than the known one only
  // ends the request, unless the coordinator keeps to it for seconds.
  void OnMap(const proto::ClusterMap& map);
  // Asks for a newer map. An idle client does not hear of one by itself.
  void RefreshMap();
  // The request for a map or a ticket failed.
  void OnMapError(const absl::Status& status);
  void OnTicket(const proto::TicketReply& reply);
  const proto::ClusterMap& map() const;
  // The coordinator's last map was that of another cluster, which serves.
  bool is_cluster_replaced() const;
  // Returns a number that changes with the shard's epoch, and with the
  // connection to its primary.
  uint64_t SourceOf(uint32_t shard) const;

  // From now on, all operations fail if the cluster is put back to a state
  // without something that this client has seen, or another one has: see
  // `borrowed`. None of them reaches that state. Call it outside Step.
  void EndAtRollback(Footprint borrowed = {});
  bool is_rolled_back() const;
  Footprint footprint() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_H_
