#include "replica/key_buckets.h"

#include <endian.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/prefetch.h"

namespace whale::replica {
namespace {

std::string_view CommonPrefix(std::string_view a, std::string_view b) {
  return a.substr(0, std::ranges::mismatch(a, b).in1 - a.begin());
}

// Keys with a common prefix of this length compare as their heads, unless these
// are equal.
uint64_t HeadAfter(std::string_view key, size_t prefix_bytes) {
  uint64_t head = 0;
  key.copy(reinterpret_cast<char*>(&head), sizeof(head), prefix_bytes);
  return be64toh(head);
}

}  // namespace

KeyBuckets::KeyBuckets(std::vector<std::string> bounds)
    : bounds_(std::move(bounds)), buckets_(bounds_.size() + 1) {
  if (bounds_.empty()) return;
  common_ = CommonPrefix(bounds_.front(), bounds_.back());
  for (const std::string& bound : bounds_)
    heads_.push_back(HeadAfter(bound, common_.size()));
}

size_t KeyBuckets::BucketOf(std::string_view key) const {
  if (bounds_.empty() || !key.starts_with(common_))
    return key < common_ ? 0 : bounds_.size();
  const uint64_t head = HeadAfter(key, common_.size());
  // Without branches, which could not be predicted.
  size_t at = 0;
  for (size_t count = heads_.size(); count > 1; count -= count / 2) {
    at += heads_[at + count / 2] <= head ? count / 2 : 0;
  }
  if (heads_[at] != head) return at + (heads_[at] < head ? 1 : 0);
  return std::ranges::upper_bound(bounds_, key, std::less<std::string_view>()) -
         bounds_.begin();
}

void KeyBuckets::Add(std::span<const std::string_view> keys) {
  std::vector<std::vector<char>*> chosen;
  chosen.reserve(keys.size());
  for (const std::string_view key : keys) {
    std::vector<char>& bucket = buckets_[BucketOf(key)];
    Prefetch(bucket.data() + bucket.size());
    chosen.push_back(&bucket);
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    std::vector<char>& bucket = *chosen[i];
    const size_t bytes = 2 + keys[i].size();
    if (bucket.size() + bytes > bucket.capacity())
      bucket.reserve((bucket.size() + bytes) * 3 / 2);
    bucket.push_back(static_cast<char>(keys[i].size()));
    bucket.push_back(static_cast<char>(keys[i].size() >> 8U));
    bucket.insert(bucket.end(), keys[i].begin(), keys[i].end());
    bytes_ += bytes;
  }
}

void KeyBuckets::TakeLast(
    absl::FunctionRef<void(std::span<const std::string_view>)> take) {
  const std::vector<char>& bucket = buckets_.back();
  const size_t index = size() - 1;
  const size_t common =
      index == 0 || index == bounds_.size()
          ? 0
          : CommonPrefix(bounds_[index - 1], bounds_[index]).size();
  const auto key_at = [](const char* at) {
    uint16_t bytes = 0;
    std::memcpy(&bytes, at, sizeof(bytes));
    return std::string_view(at + sizeof(bytes), bytes);
  };
  std::vector<std::pair<uint64_t, const char*>> order;
  for (size_t at = 0; at < bucket.size();) {
    const std::string_view key = key_at(&bucket[at]);
    order.emplace_back(HeadAfter(key, common), &bucket[at]);
    at += 2 + key.size();
  }
  std::ranges::sort(order, [&](const auto& a, const auto& b) {
    return a.first != b.first ? a.first < b.first
                              : key_at(a.second) < key_at(b.second);
  });
  std::vector<std::string_view> keys;
  keys.reserve(order.size());
  for (const auto& [head, at] : order) keys.push_back(key_at(at));
  take(keys);
  EraseSome(1);
}

bool KeyBuckets::EraseSome(size_t buckets) {
  for (; buckets > 0 && !buckets_.empty(); --buckets) {
    bytes_ -= buckets_.back().size();
    buckets_.pop_back();
  }
  return !buckets_.empty();
}

}  // namespace whale::replica
