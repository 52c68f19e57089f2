#include "bench/ycsb/lengths.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace whale::bench::ycsb {

Lengths Lengths::Skewed(uint64_t min, uint64_t max) {
  Lengths lengths(min, max);
  lengths.zipfian_.emplace(max - min + 1);
  return lengths;
}

absl::StatusOr<Lengths> Lengths::FromHistogram(std::string_view text,
                                               const std::string& name) {
  Lengths lengths(UINT64_MAX, 0);
  uint32_t block_bytes = 0;
  uint64_t total = 0;
  int line_number = 0;
  for (const absl::string_view line :
       absl::StrSplit(absl::string_view(text.data(), text.size()), '\n')) {
    ++line_number;
    const std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (words.empty()) continue;
    const bool is_first = block_bytes == 0;
    uint32_t bucket = 0;
    uint32_t count = 0;
    if (words.size() != 2 || !absl::SimpleAtoi(words[1], &count) ||
        (is_first ? words[0] != "BlockSize" || count == 0
                  : !absl::SimpleAtoi(words[0], &bucket))) {
      return absl::InvalidArgumentError(
          absl::StrCat(name, ", line ", line_number, ": write ",
                       is_first ? "BlockSize and a number of bytes"
                                : "a bucket's number and its count"));
    }
    if (is_first) block_bytes = count;
    if (is_first || count == 0) continue;
    const uint64_t length = (uint64_t{bucket} + 1) * block_bytes;
    total += count;
    lengths.buckets_.push_back({.count_upto = total, .length = length});
    lengths.min_ = std::min(lengths.min_, length);
    lengths.max_ = std::max(lengths.max_, length);
  }
  if (total > 0) return lengths;
  return absl::InvalidArgumentError(
      absl::StrCat(name, " has no bucket with a count above 0"));
}

std::vector<std::pair<uint64_t, uint64_t>> Lengths::Weights() const {
  std::vector<std::pair<uint64_t, uint64_t>> weights;
  weights.reserve(buckets_.size());
  uint64_t before = 0;
  for (const Bucket& bucket : buckets_) {
    weights.emplace_back(bucket.length, bucket.count_upto - before);
    before = bucket.count_upto;
  }
  return weights;
}

uint64_t Lengths::Next(Prng& prng) const {
  if (min_ == max_) return min_;
  if (zipfian_) return min_ + zipfian_->Next(prng);
  if (buckets_.empty()) return min_ + prng.Below(max_ - min_ + 1);
  const uint64_t drawn = prng.Below(buckets_.back().count_upto);
  return std::partition_point(
             buckets_.begin(), buckets_.end(),
             [drawn](const Bucket& b) { return b.count_upto <= drawn; })
      ->length;
}

}  // namespace whale::bench::ycsb
