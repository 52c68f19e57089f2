#include "gateway/draft/step.h"

#include <algorithm>

namespace whale::gateway {

void KeyPlan::Add(std::string key, bool needs_value) {
  is_one_group &= keys.empty() || placement.SameGroup(keys.begin()->first, key);
  keys.emplace(std::move(key), needs_value);
}

bool KeyPlan::IsOneGroupIn(const KeyPlacement& present) const {
  return present.shards == placement.shards ||
         std::ranges::all_of(keys, [&](const auto& key) {
           return present.SameGroup(keys.begin()->first, key.first);
         });
}

}  // namespace whale::gateway
