// The state in the configuration store, and what is to be stored next.
//
// At most one write is under way. Changes that are wanted meanwhile go into the
// next one together.
//
// Thread-safety: none; part of the core. Durability: only stored() survives
// this coordinator.
#ifndef WHALE_CONTROL_CORE_STATE_STATE_WRITER_H_
#define WHALE_CONTROL_CORE_STATE_STATE_WRITER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "control/core/state/effects.h"
#include "proto/stored.pb.h"

namespace whale::control {

class StateWriter {
 public:
  // A store that takes longer has trouble. Calls to etcd and Kubernetes time
  // out before, but nothing ends the wait for a disk.
  static constexpr int64_t kHungNs = 5'000'000'000;

  // `stored`: what the store holds; none: nothing was ever stored.
  explicit StateWriter(std::optional<proto::StoredState> stored)
      : stored_(std::move(stored)),
        wanted_(stored_.value_or(proto::StoredState())) {}

  // Returns false if nothing was ever stored.
  bool exists() const { return stored_.has_value(); }
  // REQUIRES: exists().
  const proto::StoredState& stored() const { return *stored_; }
  const proto::StoredState& wanted() const { return wanted_; }
  // For a change of what is wanted, which the next write stores.
  proto::StoredState* Edit() {
    changed_ = true;
    return &wanted_;
  }

  // The next write stores `state`, which need not follow from the stored one.
  void Replace(proto::StoredState state) {
    *Edit() = std::move(state);
    is_replaced_ = true;
  }

  // No write begins while it is held, so several edits are stored together.
  void Hold(bool is_held) { is_held_ = is_held; }

  // 0: nothing is stored.
  uint64_t stored_revision() const { return stored_ ? stored_->revision() : 0; }
  // The first revision that has all that is wanted now.
  uint64_t wanted_revision() const {
    return stored_revision() + (is_writing() ? 1 : 0) + (changed_ ? 1 : 0);
  }

  bool is_writing() const { return in_flight_.has_value(); }
  // Returns true if all that is wanted is stored.
  bool is_settled() const { return !changed_ && !is_writing(); }
  // Why what is wanted is not stored yet; empty: it is.
  std::string WhyPending() const;
  // Why the write under way has failed or hangs; empty: it does neither.
  const std::string& write_trouble() const { return trouble_; }
  // The same, or why the next write would fail.
  const std::string& trouble() const {
    return trouble_.empty() ? probed_trouble_ : trouble_;
  }

  // The next write; none: nothing has changed, or another one is under way.
  std::optional<StoreState> Write(int64_t now_ns);
  // The write that failed, once more; none: it did not fail.
  std::optional<StoreState> Retry(int64_t now_ns);
  // Returns false if the write of this revision is not under way.
  bool OnStored(uint64_t revision);
  // The outcome is unknown, so the same write is to be tried again.
  void OnFailed(const absl::Status& status);
  // Notices a write that hangs. It is not tried again: it may still complete.
  void OnTick(int64_t now_ns);
  // `why` the next write would fail; empty: no reason is known.
  void OnProbed(const std::string& why);

 private:
  std::optional<proto::StoredState> stored_;
  proto::StoredState wanted_;
  std::optional<proto::StoredState> in_flight_;
  bool changed_ = false;  // `wanted_`, since the last write began
  bool is_replaced_ = false;
  bool is_held_ = false;
  bool failed_ = false;     // `in_flight_` has to be tried again
  int64_t attempt_ns_ = 0;  // when `in_flight_` was last sent
  std::string trouble_;
  std::string probed_trouble_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_STATE_WRITER_H_
