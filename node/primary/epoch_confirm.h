// A primary confirms its epoch by READs of every backup's epoch cell, begun
// after the request arrived (protocol, section 6).
//
// PeerLeases does that for all members, but needs their grants. With
// `--failover lease`, a server of release 0.20.0 grants its cells only to the
// primary.
//
// Thread-safety: none. Lives as long as the primary role.
#ifndef WHALE_NODE_PRIMARY_EPOCH_CONFIRM_H_
#define WHALE_NODE_PRIMARY_EPOCH_CONFIRM_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/ids.h"
#include "node/base/landing.h"
#include "node/base/runtime.h"
#include "node/base/work_cookie.h"
#include "node/primary/backup_channel.h"

namespace whale::node {

class EpochConfirm {
 public:
  using Done = absl::AnyInvocable<void(bool)>;

  // `backups`: all of the configuration. They outlive it.
  EpochConfirm(Runtime* runtime, ShardId shard, Epoch epoch, Landing* landing,
               std::vector<BackupChannel>* backups)
      : runtime_(runtime),
        shard_(shard),
        epoch_(epoch),
        landing_(landing),
        backups_(backups) {}

  // Calls `done(true)` once READs that began after this call have confirmed the
  // epoch; `done(false)` if it cannot be confirmed.
  void Add(Done done);
  void OnCompletion(const WorkCookie& cookie, const fabric::Event& event);
  // Tells all that wait that the epoch cannot be confirmed.
  void Stop();

 private:
  void StartRound();
  bool PostRead(size_t backup);
  bool CellConfirms(size_t backup) const;
  void FinishRound();

  Runtime* const runtime_;
  const ShardId shard_;
  const Epoch epoch_;
  Landing* const landing_;
  std::vector<BackupChannel>* const backups_;

  std::vector<Done> for_next_round_;  // came after the READs in flight began
  std::vector<Done> for_this_round_;
  size_t reads_in_flight_ = 0;
  bool round_failed_ = false;
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_EPOCH_CONFIRM_H_
