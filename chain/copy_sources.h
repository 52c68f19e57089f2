// Chooses the member from which a learner copies (protocol, section 10,
// "Learners"), and notices when the copy loses ground.
//
// The last member of the chain sends nothing to anybody, so its link is free.
// If it fails, the one before it takes over, and last the primary.
//
// Thread-safety: none.
#ifndef WHALE_CHAIN_COPY_SOURCES_H_
#define WHALE_CHAIN_COPY_SOURCES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "common/ids.h"

namespace whale::chain {

class CopySources {
 public:
  enum class From : uint8_t { kBackup, kPrimary, kNobodyYet };

  // `backups`: in the order of the chain.
  explicit CopySources(std::vector<ServerId> backups)
      : backups_(std::move(backups)), left_(backups_.size()) {}

  // The backup that is asked; none: all have failed lately.
  std::optional<ServerId> backup() const {
    return left_ == 0 ? std::nullopt : std::optional(backups_[left_ - 1]);
  }
  void OnAsked(int64_t now_ns);
  // The backup has the committed run from `begin` up to `end`.
  void OnReply(Lsn begin, Lsn end);
  // The backup is of no use. REQUIRES: there is one.
  void Fail(int64_t now_ns);
  // Replaces a silent backup, and returns to the last one after a while.
  // Returns true if backup() has changed.
  bool Turn(int64_t now_ns);

  From ForRunAt(Lsn lsn) const;
  // Up to where the backup's run may be read.
  Lsn end() const { return end_; }

 private:
  void Choose(size_t left);

  const std::vector<ServerId> backups_;
  size_t left_;  // backups that have not failed
  std::optional<int64_t> silent_since_ns_;
  int64_t failed_at_ns_ = 0;
  Lsn begin_;
  Lsn end_;  // 0: it has not replied yet
};

// Tells whether writers must be slowed down for a copy to end.
class CopyRace {
 public:
  // `lag_bytes`: what the copy is missing of the records that were written
  // since it began.
  void Turn(uint64_t lag_bytes, int64_t now_ns);
  // Stays true: the copy would lose ground again.
  bool is_lost() const { return is_lost_; }

 private:
  std::optional<int64_t> since_ns_;
  uint64_t lag_bytes_ = 0;  // at that time
  bool is_lost_ = false;
};

}  // namespace whale::chain

#endif  // WHALE_CHAIN_COPY_SOURCES_H_
