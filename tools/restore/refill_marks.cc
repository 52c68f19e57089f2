#include "tools/restore/refill_marks.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "common/check.h"
#include "common/hash.h"
#include "common/hash_range.h"
#include "common/reserved_keys.h"

namespace whale::tools {

RefillMarks::RefillMarks(const ClusterFacts& facts)
    : first_shards_(facts.first_shards),
      placement_(facts.placement),
      lost_(facts.lost),
      restore_us_(facts.receipt ? facts.receipt->began_us : 0),
      marks_(std::max(facts.first_shards, kMaxSplitShards)) {
  WHALE_CHECK(first_shards_ > 0);
  // Keys with the tag of scripts are neither backed up nor evicted.
  const std::string prefix =
      std::string(kReservedPrefix) + kScriptKeyTag + "/refill/";
  for (uint32_t number = 0, found = 0; found < slices(); ++number) {
    const std::string key = absl::StrCat(prefix, number);
    Mark& mark = marks_[SliceOf(key)];
    if (!mark.key.empty()) continue;
    mark.key = key;
    ++found;
  }
  const auto note = [this](const EmptiedShard& loss) {
    for (const uint32_t slice : SlicesOf(loss)) {
      marks_[slice].loss_ends.insert(loss.lsn);
    }
  };
  for (const EmptiedShard& loss : facts.emptied) note(loss);
  for (const LostVersions& lost : facts.lost) {
    note({.shard = lost.shard, .lsn = lost.end});
  }
}

uint32_t RefillMarks::SliceOf(std::string_view key) const {
  const uint64_t hash = placement_.PlacingHash(key, HashKey(key));
  return ShardOfHash(hash, first_shards_, slices()).value();
}

// A slice has the number of the shard that it would be after all splits.
std::vector<uint32_t> RefillMarks::SlicesOf(const EmptiedShard& loss) const {
  const uint32_t shards = loss.shards != 0 ? loss.shards : placement_.shards;
  const uint32_t step = first_shards_
                        << HalvingsOf(loss.shard, first_shards_, shards);
  std::vector<uint32_t> within;
  for (uint32_t slice = loss.shard; slice < slices(); slice += step) {
    within.push_back(slice);
  }
  return within;
}

std::string RefillMarks::ValueOf(uint32_t slice) const {
  std::string value =
      absl::StrCat(restore_us_, "\n", *marks_[slice].loss_ends.rbegin(), "\n",
                   placement_.shards);
  for (const auto& [source, state] : marks_[slice].sources) {
    absl::StrAppend(
        &value, state == SliceState::kDone ? "\ndone " : "\nunsaved ", source);
  }
  return value;
}

bool RefillMarks::HasLossBetween(uint32_t slice, uint32_t shards,
                                 uint64_t after, uint64_t until) const {
  const auto is_between = [&](uint64_t end) {
    return after < end && end <= until;
  };
  // A split moves a mark with its version, but the losses stay with the parent.
  const auto was_at_parent = [&](const LostVersions& lost) {
    return lost.shard < shards && is_between(lost.end) &&
           std::ranges::binary_search(
               SlicesOf({.shard = lost.shard, .shards = shards}), slice);
  };
  return std::ranges::any_of(marks_[slice].loss_ends, is_between) ||
         std::ranges::any_of(lost_, was_at_parent);
}

void RefillMarks::Parse(uint32_t slice, const std::string& value,
                        uint64_t version) {
  const std::vector<absl::string_view> lines = absl::StrSplit(value, '\n');
  int64_t restore_us = 0;
  uint64_t lost_lsn = 0;
  uint32_t shards = 0;
  if (lines.size() < 3 || !absl::SimpleAtoi(lines[0], &restore_us) ||
      !absl::SimpleAtoi(lines[1], &lost_lsn) ||
      !absl::SimpleAtoi(lines[2], &shards) || shards < first_shards_ ||
      shards > slices()) {
    return;
  }
  // A loss during a refill takes keys, but not the mark that is written later.
  // A loss after it takes the end of the log, and so the mark before any key.
  if (HasLossBetween(slice, shards, lost_lsn, version)) return;
  // A later restore may have put older values over the refilled ones.
  if (restore_us_ != 0 && restore_us_ != restore_us) return;
  for (absl::string_view line : lines) {
    if (absl::ConsumePrefix(&line, "done ")) {
      Set(slice, std::string(line), SliceState::kDone);
    } else if (absl::ConsumePrefix(&line, "unsaved ")) {
      Set(slice, std::string(line), SliceState::kUnsaved);
    }
  }
}

SliceState RefillMarks::StateOf(uint32_t slice,
                                const std::string& source) const {
  const auto& sources = marks_[slice].sources;
  const auto found = sources.find(source);
  return found == sources.end() ? SliceState::kUnwritten : found->second;
}

void RefillMarks::Set(uint32_t slice, const std::string& source,
                      SliceState state) {
  WHALE_CHECK(state != SliceState::kUnwritten);
  marks_[slice].sources[source] = state;
}

}  // namespace whale::tools
