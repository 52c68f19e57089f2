#include "gateway/draft/guesses.h"

#include <algorithm>
#include <utility>

#include "common/check.h"

namespace whale::gateway {
namespace {

// Most scripts have all their keys after so many void runs.
constexpr int kVoidRunsBeforeGuesses = 2;
// If earlier guesses find fewer keys, the script is probably in no loop.
constexpr size_t kMinKeysOfLoop = 8;
// One pass of a loop may use several keys with different kinds of values.
constexpr size_t kMaxExamples = 8;
// A loop that ends at an absent key would never end with guesses. So a run may
// become only so many times as long as it was at its first guess, plus so many
// uses of keys, plus one for each argument.
constexpr size_t kMaxRunGrowth = 3;
constexpr size_t kMinGuessedUses = 128;

// Names such as user:17:score and user:18:score differ only in their middle.
size_t CommonEndBytes(std::string_view a, std::string_view b) {
  const auto front = std::ranges::mismatch(a, b).in1;
  const auto back =
      std::mismatch(a.rbegin(), a.rend(), b.rbegin(), b.rend()).first;
  return (front - a.begin()) + (back - a.rbegin());
}

}  // namespace

void Guesses::BeginRun(size_t arguments) {
  arguments_ = arguments;
  examples_.clear();
  uses_ = max_uses_ = 0;
}

// Some scripts get further with absent keys, and others with guesses.
void Guesses::OnVoidRun(size_t read_keys, size_t wanted_keys) {
  const bool has_found_few = 2 * wanted_keys < read_keys;
  if (void_runs_ < kVoidRunsBeforeGuesses && wanted_keys < kMinKeysOfLoop)
    is_on_ = false;
  if (++void_runs_ < std::max(kVoidRunsBeforeGuesses, next_try_)) return;
  // In a chain of keys, guesses find nothing and only make the runs longer.
  if (is_on_ && wanted_keys == 1) next_try_ = void_runs_ + void_runs_ / 8;
  if (has_found_few) is_on_ = !is_on_ && !has_given_up_;
}

void Guesses::CountTime(absl::Duration time, absl::Duration limit) {
  time_ += time;
  if (time_ < limit) return;
  is_on_ = false;
  has_given_up_ = true;
}

bool Guesses::OnUse(DraftKeys::KeySlot* used, KeyUse use) {
  WHALE_DCHECK(is_on_);
  DraftKeys::Slot* const slot = &used->second;
  if (++uses_ > max_uses_ && max_uses_ != 0) return false;
  if (slot->read) {
    if (slot->read->exists()) Remember(used);
  } else if (!slot->written && slot->guess == nullptr) {
    WHALE_DCHECK(slot->use != KeyUse::kNothing);  // so the key is wanted
    slot->guess = MostAlike(used->first, use);
    if (slot->guess != nullptr && max_uses_ == 0) {
      has_guessed_ = true;
      max_uses_ = kMaxRunGrowth * uses_ + kMinGuessedUses + arguments_;
    }
  }
  return true;
}

bool Guesses::GiveUp() {
  if (!has_guessed_) return false;
  *this = {};
  has_given_up_ = true;
  return true;
}

void Guesses::Remember(const DraftKeys::KeySlot* used) {
  std::erase(examples_, used);
  if (examples_.size() == kMaxExamples) examples_.erase(examples_.begin());
  examples_.push_back(used);
}

const DraftKeys::Slot* Guesses::MostAlike(std::string_view key,
                                          KeyUse use) const {
  const DraftKeys::Slot* best = nullptr;
  size_t best_bytes = 0;
  for (const DraftKeys::KeySlot* const example : examples_) {
    const auto& [name, slot] = *example;
    // The run may have dropped a head since, because it needs the value.
    if (!slot.read || (use == KeyUse::kValue && slot.read->is_head())) continue;
    const size_t bytes = CommonEndBytes(key, name);
    if (bytes < best_bytes) continue;
    best = &slot;
    best_bytes = bytes;
  }
  return best;
}

}  // namespace whale::gateway
