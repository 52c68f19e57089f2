#include "gateway/draft/step.h"

#include <algorithm>

namespace whale::gateway {

void KeyPlan::Add(std::string key, KeyUse use) {
  is_one_group &= keys.empty() || placement.SameGroup(keys.begin()->first, key);
  KeyUse& planned = keys.try_emplace(std::move(key), use).first->second;
  if (planned != KeyUse::kNothing) planned = std::max(planned, use);
}

bool KeyPlan::IsOneGroupIn(const KeyPlacement& present) const {
  return present.shards == placement.shards ||
         std::ranges::all_of(keys, [&](const auto& key) {
           return present.SameGroup(keys.begin()->first, key.first);
         });
}

}  // namespace whale::gateway
