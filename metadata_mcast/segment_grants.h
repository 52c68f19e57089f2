// The rights that one peer gave to its segments of one shard, by number.
//
// Thread-safety: none.
#ifndef WHALE_METADATA_MCAST_SEGMENT_GRANTS_H_
#define WHALE_METADATA_MCAST_SEGMENT_GRANTS_H_

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "fabric/fabric.h"

namespace whale::metadata_mcast {

class SegmentGrants {
 public:
  void Set(uint64_t number, const fabric::Grant& grant) {
    grants_[number] = grant;
    last_number_ = kNone;
  }
  void ForgetBelow(uint64_t number) {
    absl::erase_if(
        grants_, [number](const auto& entry) { return entry.first < number; });
    last_number_ = kNone;
  }
  // nullptr: not granted (yet). The grant is valid until the next call.
  const fabric::Grant* Find(uint64_t number) const {
    return number == last_number_ ? &last_ : FindOther(number);
  }
  bool Has(uint64_t number) const { return grants_.contains(number); }

 private:
  static constexpr uint64_t kNone = UINT64_MAX;

  [[gnu::noinline]] const fabric::Grant* FindOther(uint64_t number) const {
    const auto it = grants_.find(number);
    if (it == grants_.end()) return nullptr;
    last_number_ = number;
    last_ = it->second;
    return &last_;
  }

  absl::flat_hash_map<uint64_t, fabric::Grant> grants_;
  // The grant that was found last.
  mutable uint64_t last_number_ = kNone;
  mutable fabric::Grant last_;
};

}  // namespace whale::metadata_mcast

#endif  // WHALE_METADATA_MCAST_SEGMENT_GRANTS_H_
