// The store is lost, and one member never reaches the new coordinator. It goes
// on serving a busy reader, since the other members confirm its epoch. The
// operator recovers without it, and it must then neither return an old value
// nor acknowledge a write.
//
// In the worst case, the other members restart just before the recovery. Then
// nobody can tell the coordinator that the epoch had vouchers, and its flags
// may say `--failover lease`.
//
// This ends a run, because the operator accepts a loss of writes, which the
// other checkers would have to excuse. It has clients and a key of its own.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_FAILOVER_ABSENT_MEMBER_H_
#define WHALE_SIM_FAILOVER_ABSENT_MEMBER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "sim/cluster.h"

namespace whale::sim {

class AbsentMember {
 public:
  explicit AbsentMember(Cluster* cluster) : cluster_(cluster) {}

  // Runs the world, and returns what went wrong, or "". REQUIRES: nothing else
  // fails.
  std::string Run();

 private:
  // Returns null while the coordinator has no map.
  const proto::ShardEntry* EntryOfKey() const;
  bool UseFastFailover();
  void LoseStore();
  void BringBackOthers(bool restarts);
  bool TryToRecover();
  bool Put(ClientNode& client, const std::string& value,
           int64_t timeout_ns = 20 * kSecond);
  void Get();
  // The reader, if it has begun, reads meanwhile. Returns false on a timeout.
  bool RunUntil(const std::function<bool()>& is_done);
  void RunFor(int64_t for_ns);

  Cluster* const cluster_;
  std::shared_ptr<ClientNode> writer_;
  std::shared_ptr<ClientNode> reader_;
  uint32_t absent_ = 0;
  int64_t next_get_ns_ = INT64_MAX;
  std::optional<absl::Status> put_status_;
  bool is_overwritten_ = false;
  bool has_read_old_value_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_ABSENT_MEMBER_H_
