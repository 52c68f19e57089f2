#include "gateway/session/key_order.h"

#include "common/check.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {

bool KeyOrder::MayStart(const Call& call) {
  if (runs_exclusively_) return false;
  if (call.state().is_exclusive) return replies_.running() == 0;
  if (replies_.running() == 0 || call.state().key_hashes.empty()) return true;
  const KeyMode mode = ModeOf(call);
  if (common_mode_) {
    if (mode == *common_mode_ && mode != KeyMode::kWrite) return true;
    common_mode_.reset();
    for (const auto& other : replies_.calls()) {
      if (!other->state().is_finished) TrackKeysOf(*other);
    }
  }
  for (const uint64_t hash : call.state().key_hashes) {
    const auto found = keys_.find(hash);
    if (found == keys_.end()) continue;
    if (mode == KeyMode::kWrite || mode != found->second.mode) return false;
  }
  return true;
}

void KeyOrder::TrackKeysOf(const Call& call) {
  for (const uint64_t hash : call.state().key_hashes) {
    KeyUsers& use = keys_[hash];
    use.mode = ModeOf(call);
    ++use.calls;
  }
}

KeyOrder::KeyMode KeyOrder::ModeOf(const Call& call) {
  if (call.state().command == nullptr) return KeyMode::kRead;
  const uint32_t flags = call.command().flags;
  if ((flags & kUpdating) == kUpdating) return KeyMode::kUpdate;
  return (flags & kWrites) != 0 ? KeyMode::kWrite : KeyMode::kRead;
}

void KeyOrder::OnStarted(const Call& call) {
  WHALE_DCHECK(replies_.running() > 0);
  if (replies_.running() == 1) common_mode_ = ModeOf(call);
  runs_exclusively_ = call.state().is_exclusive;
  if (!common_mode_) TrackKeysOf(call);
}

void KeyOrder::OnFinished(const Call& call) {
  if (call.state().is_exclusive) runs_exclusively_ = false;
  if (!common_mode_) {
    for (const uint64_t hash : call.state().key_hashes) {
      const auto found = keys_.find(hash);
      WHALE_DCHECK(found != keys_.end());
      if (--found->second.calls == 0) keys_.erase(found);
    }
  }
}

}  // namespace whale::gateway
