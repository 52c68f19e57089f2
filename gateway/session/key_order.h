// Decides which calls of one client may run together.
//
// Calls of the same key, of which one writes, run one after the other.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_SESSION_KEY_ORDER_H_
#define WHALE_GATEWAY_SESSION_KEY_ORDER_H_

#include <cstdint>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "gateway/call/call.h"
#include "gateway/session/reply_queue.h"

namespace whale::gateway {

class KeyOrder {
 public:
  explicit KeyOrder(const ReplyQueue* replies) : replies_(*replies) {}

  bool MayStart(const Call& call);
  // REQUIRES: the reply queue has the call.
  void OnStarted(const Call& call);
  // No other call starts until this running one is finished.
  void MakeExclusive(Call& call) {
    call.state().is_exclusive = runs_exclusively_ = true;
  }
  void OnFinished(const Call& call);
  bool has_only_reads() const { return common_mode_ == KeyMode::kRead; }

 private:
  // Calls of one mode share a key, but for those that write.
  enum class KeyMode : uint8_t { kRead, kUpdate, kWrite };
  struct KeyUsers {
    KeyMode mode = KeyMode::kRead;
    uint32_t calls = 0;
  };
  static KeyMode ModeOf(const Call& call);
  void TrackKeysOf(const Call& call);

  const ReplyQueue& replies_;
  bool runs_exclusively_ = false;
  // The mode of all running calls that have keys, as long as they cannot
  // conflict. Otherwise `keys_` has their keys, by hash.
  std::optional<KeyMode> common_mode_;
  absl::flat_hash_map<uint64_t, KeyUsers> keys_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SESSION_KEY_ORDER_H_
