#include "gateway/draft/step.h"

#include <algorithm>

namespace whale::gateway {

void KeyPlan::Add(std::string key, KeyUse use) {
  is_one_group &= keys.empty() || placement.SameGroup(keys.begin()->first, key);
  // The hint saves the search if a client names its keys in order.
  KeyUse& planned = keys.try_emplace(keys.end(), std::move(key), use)->second;
  if (planned != KeyUse::kNothing) planned = std::max(planned, use);
}

bool KeyPlan::IsOneGroupIn(const KeyPlacement& present) const {
  return present.shards == placement.shards ||
         std::ranges::all_of(keys, [&](const auto& key) {
           return present.SameGroup(keys.begin()->first, key.first);
         });
}

}  // namespace whale::gateway
