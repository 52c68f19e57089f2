// A server's part in the copy of a split (control/core/split/README.md).
//
// The child's primary asks the parent's for records, READs them and appends
// them, one request at a time. If one server is both, it makes a call instead.
// Lost requests and replies do no harm: it asks again. Keys come from a backup
// of the parent if one replies, by turns with the run from the primary.
//
// Thread-safety: none. Lives as long as the server, because a READ may outlast
// an epoch.
#ifndef WHALE_NODE_SPLIT_SPLIT_COPY_H_
#define WHALE_NODE_SPLIT_SPLIT_COPY_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "chain/copy_sources.h"
#include "chain/copy_window.h"
#include "common/ids.h"
#include "fabric/fabric.h"
#include "node/base/runtime.h"
#include "node/peers/peers.h"
#include "node/shard/replica.h"
#include "node/split/range_import.h"
#include "node/split/range_source.h"
#include "proto/directives.pb.h"
#include "proto/peer_messages.h"

namespace whale::node {

class SplitCopy {
 public:
  // All outlive it. `replicas`: by shard.
  SplitCopy(Runtime* runtime, Peers* peers,
            const std::vector<std::unique_ptr<Replica>>* replicas)
      : runtime_(runtime), peers_(peers), replicas_(replicas) {}

  void OnDirective(const proto::Directive& directive);
  // Returns false if the message is not about a split.
  bool OnMessage(ServerId from, std::span<const std::byte> message);
  void OnCompletion(const fabric::Event& event);
  void OnConnectionLost(fabric::ConnectionId connection);

  // To be called before the replicas' turns. Returns true if it did anything.
  bool Turn() { return split_.has_value() && Work(); }
  int64_t NextDeadlineNs() const { return split_ ? deadline_ns_ : INT64_MAX; }

 private:
  enum class Step : uint8_t { kAsks, kWaits, kReads };

  // Nothing unless this server is an active member of the shard.
  std::optional<SplitParts> MemberOf(uint32_t shard) const;
  // Nothing unless this server is the shard's active primary.
  std::optional<SplitParts> PrimaryOf(uint32_t shard) const;
  // Nothing unless `import_` is of the child's present epoch.
  std::optional<SplitParts> Child() const;
  std::optional<ServedRange> Serve(const wire::WantRange& want);
  void HoldParentsRun();
  bool Work();
  // Returns the backup that gives the next keys; none: the primary does.
  std::optional<ServerId> BackupForKeys(const proto::SplitDirective& split,
                                        const wire::RangePosition& position);
  void Ask(const SplitParts& child);
  void OnReply(const wire::Range& reply);
  void Take(const SplitParts& child, wire::Range reply,
            std::span<const std::byte> records);

  Runtime* const runtime_;
  Peers* const peers_;
  const std::vector<std::unique_ptr<Replica>>* const replicas_;
  std::optional<proto::SplitDirective> split_;
  int64_t deadline_ns_ = INT64_MAX;

  RangeSource source_;
  Epoch held_epoch_;  // of the parent, in which its run was held for the child

  std::optional<RangeImport> import_;
  std::unique_ptr<chain::CopySources> backups_;  // of the parent's epoch
  ServerId asked_;                               // by the last request
  chain::CopyWindow window_;                     // sizes the requests
  bool is_turn_of_keys_ = false;
  uint64_t lag_bytes_ = 0;  // as the primary said last
  int64_t read_posted_ns_ = 0;
  Step step_ = Step::kAsks;
  uint32_t request_ = 0;  // number of the last one
  int64_t ask_at_ns_ = 0;
  int64_t patience_ns_ = 0;  // for a reply
  wire::Range reply_{};      // whose records are being READ
  fabric::ConnectionId reads_on_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_SPLIT_SPLIT_COPY_H_
