#include "replica/sorted_keys.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

namespace whale::replica {
namespace {

// With the string's last 0 and the allocator's header, a block takes 512 bytes.
constexpr size_t kBlockCapacity = 503;
// Those two, and the block's share of the tree.
constexpr size_t kBlockOverheadBytes = 96;
// Shorter strings allocate nothing.
constexpr size_t kInlineStringBytes = 16;
// Lengths from this one on take two bytes.
constexpr size_t kLongKeyBytes = 128;

size_t StoredBytes(std::string_view key) {
  return key.size() + (key.size() < kLongKeyBytes ? 1 : 2);
}

std::string_view KeyAt(const std::string& block, size_t offset) {
  const char* const at = block.data() + offset;
  const size_t first = static_cast<unsigned char>(at[0]);
  if (first < kLongKeyBytes) return {at + 1, first};
  return {at + 2,
          (first - kLongKeyBytes) << 8U | static_cast<unsigned char>(at[1])};
}

void StoreKey(std::string_view key, char* at) {
  if (key.size() >= kLongKeyBytes) {
    *at++ = static_cast<char>(kLongKeyBytes + (key.size() >> 8U));
  }
  *at++ = static_cast<char>(key.size());
  key.copy(at, key.size());
}

// Returns the offset of the first key that is not below `key`.
size_t OffsetOf(const std::string& block, std::string_view key) {
  size_t offset = 0;
  while (offset < block.size()) {
    const std::string_view stored = KeyAt(block, offset);
    if (stored >= key) break;
    offset += StoredBytes(stored);
  }
  return offset;
}

bool HasKeyAt(const std::string& block, size_t offset, std::string_view key) {
  return offset < block.size() && KeyAt(block, offset) == key;
}

// Returns the shortest prefix of `above` that is above `below`.
std::string_view Separator(std::string_view below, std::string_view above) {
  const auto differs =
      std::mismatch(below.begin(), below.end(), above.begin(), above.end());
  return above.substr(0, differs.second - above.begin() + 1);
}

uint64_t OverheadOf(std::string_view bound) {
  return kBlockOverheadBytes + (bound.size() < kInlineStringBytes
                                    ? 0
                                    : bound.size() + kInlineStringBytes);
}

}  // namespace

SortedKeys::Iterator::Iterator(Blocks::const_iterator block,
                               Blocks::const_iterator end, size_t offset)
    : block_(block), end_(end), offset_(offset) {
  Next();
}

void SortedKeys::Iterator::Next() {
  if (offset_ == block_->second.size()) {
    offset_ = 0;
    if (++block_ == end_) return;
  }
  key_ = KeyAt(block_->second, offset_);
  offset_ += StoredBytes(key_);
}

SortedKeys::SortedKeys() { AddBlock({}, {}); }

SortedKeys::Iterator SortedKeys::Seek(std::string_view key) const {
  const auto block = std::prev(blocks_.upper_bound(key));
  return {block, blocks_.end(), OffsetOf(block->second, key)};
}

SortedKeys::Blocks::iterator SortedKeys::BlockOf(std::string_view key) {
  return std::prev(blocks_.upper_bound(key));
}

void SortedKeys::Insert(std::string_view key) {
  const size_t bytes = StoredBytes(key);
  while (true) {
    const auto block = BlockOf(key);
    std::string& keys = block->second;
    const size_t offset = OffsetOf(keys, key);
    if (HasKeyAt(keys, offset, key)) return;
    // Long keys get at least two to a block, which halves the bounds.
    const bool has_two =
        !keys.empty() && StoredBytes(KeyAt(keys, 0)) < keys.size();
    if (keys.size() + bytes > kBlockCapacity && has_two) {
      Split(block, /*is_appended=*/offset == keys.size() &&
                       std::next(block) == blocks_.end());
      continue;
    }
    Fit(&keys, keys.size() + bytes);
    keys.insert(offset, bytes, '\0');
    StoreKey(key, &keys[offset]);
    return;
  }
}

void SortedKeys::InsertSorted(std::span<const std::string_view> keys) {
  std::vector<std::string_view> merged;
  while (!keys.empty()) {
    const auto block = BlockOf(keys.front());
    const std::string old = block->second;
    const auto take_below = [&](std::string_view bound) {
      const size_t count =
          bound.empty() ? keys.size()
                        : std::ranges::lower_bound(keys, bound) - keys.begin();
      std::ranges::copy(keys.first(count), std::back_inserter(merged));
      keys = keys.subspan(count);
    };
    merged.clear();
    for (size_t at = 0; at < old.size(); at += StoredBytes(merged.back())) {
      take_below(KeyAt(old, at));
      merged.push_back(KeyAt(old, at));
    }
    const auto next = std::next(block);
    take_below(next == blocks_.end() ? std::string_view() : next->first);
    merged.erase(std::unique(merged.begin(), merged.end()), merged.end());
    Refill(block, merged);
  }
}

// Full blocks would all split at their next key.
void SortedKeys::Refill(Blocks::iterator block,
                        std::span<const std::string_view> keys) {
  constexpr size_t kFilledBytes = kBlockCapacity * 7 / 8;
  std::string bound = block->first;
  RemoveBlock(block);
  std::string bytes;
  for (size_t i = 0, first = 0; i < keys.size(); ++i) {
    const size_t stored = StoredBytes(keys[i]);
    if (i >= first + 2 && (bytes.size() >= kFilledBytes ||
                           bytes.size() + stored > kBlockCapacity)) {
      AddBlock(bound, bytes);
      bound = Separator(keys[i - 1], keys[i]);
      bytes.clear();
      first = i;
    }
    bytes.resize(bytes.size() + stored);
    StoreKey(keys[i], &bytes[bytes.size() - stored]);
  }
  AddBlock(bound, bytes);
}

// Keys that come in ascending order leave full blocks behind.
void SortedKeys::Split(Blocks::iterator block, bool is_appended) {
  std::string& keys = block->second;
  const size_t wanted = is_appended ? keys.size() : keys.size() / 2;
  std::string_view below = KeyAt(keys, 0);
  size_t cut = StoredBytes(below);
  while (true) {
    const std::string_view next = KeyAt(keys, cut);
    if (cut + StoredBytes(next) / 2 >= wanted ||
        cut + StoredBytes(next) == keys.size()) {
      break;
    }
    below = next;
    cut += StoredBytes(next);
  }
  const std::string upper = keys.substr(cut);
  const std::string_view bound = Separator(below, KeyAt(upper, 0));
  keys.resize(cut);
  Fit(&keys, cut);
  AddBlock(bound, upper);
}

void SortedKeys::Erase(std::string_view key) {
  const auto block = BlockOf(key);
  std::string& keys = block->second;
  const size_t offset = OffsetOf(keys, key);
  if (!HasKeyAt(keys, offset, key)) return;
  keys.erase(offset, StoredBytes(key));
  Fit(&keys, keys.size());
  if (keys.size() < kBlockCapacity / 4) MergeWithNeighbor(block);
}

void SortedKeys::MergeWithNeighbor(Blocks::iterator block) {
  const auto merge = [this](Blocks::iterator lower, Blocks::iterator upper) {
    if (!upper->second.empty() &&
        lower->second.size() + upper->second.size() > kBlockCapacity) {
      return false;
    }
    lower->second += upper->second;
    RemoveBlock(upper);
    return true;
  };
  if (block != blocks_.begin() && merge(std::prev(block), block)) return;
  if (std::next(block) != blocks_.end()) merge(block, std::next(block));
}

bool SortedKeys::EraseSome(size_t blocks) {
  for (; blocks > 0 && blocks_.size() > 1; --blocks) {
    RemoveBlock(std::prev(blocks_.end()));
  }
  if (blocks == 0) return true;
  blocks_.begin()->second.clear();
  Fit(&blocks_.begin()->second, 0);
  return false;
}

void SortedKeys::AddBlock(std::string_view bound, std::string_view keys) {
  std::string block;
  block.reserve(std::max(kBlockCapacity, keys.size()));
  block.append(keys);
  memory_bytes_ += block.capacity() + OverheadOf(bound);
  blocks_.emplace(std::string(bound), std::move(block));
}

void SortedKeys::RemoveBlock(Blocks::iterator block) {
  memory_bytes_ -= block->second.capacity() + OverheadOf(block->first);
  blocks_.erase(block);
}

void SortedKeys::Fit(std::string* block, size_t bytes) {
  const size_t capacity = std::max(kBlockCapacity, bytes);
  if (capacity == block->capacity()) return;
  std::string fitted;
  fitted.reserve(capacity);
  fitted.append(*block);
  memory_bytes_ += fitted.capacity() - block->capacity();
  block->swap(fitted);
}

}  // namespace whale::replica
