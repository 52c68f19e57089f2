// Lengths of fields and of scans, by YCSB's distributions.
//
// Thread-safety: immutable. The random source is the caller's.
#ifndef WHALE_BENCH_YCSB_LENGTHS_H_
#define WHALE_BENCH_YCSB_LENGTHS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/ycsb/generators.h"
#include "common/prng.h"

namespace whale::bench::ycsb {

class Lengths {
 public:
  // Uniform. REQUIRES, here and below: min <= max.
  Lengths(uint64_t min, uint64_t max) : min_(min), max_(max) {}
  // The shorter the likelier.
  static Lengths Skewed(uint64_t min, uint64_t max);
  // Reads YCSB's histogram: a line "BlockSize N", then lines "BUCKET COUNT".
  // Bucket 0 stands for N bytes, bucket 1 for twice that. `name`: of the file.
  // Errors: kInvalidArgument, with the line.
  static absl::StatusOr<Lengths> FromHistogram(std::string_view text,
                                               const std::string& name);

  uint64_t min() const { return min_; }
  uint64_t max() const { return max_; }
  // As YCSB's property names it, such as "uniform".
  const char* name() const {
    if (!buckets_.empty()) return "histogram";
    if (min_ == max_) return "constant";
    return zipfian_ ? "zipfian" : "uniform";
  }
  // Of a histogram: each length, and its weight.
  std::vector<std::pair<uint64_t, uint64_t>> Weights() const;
  // Draws nothing if there is only one length.
  uint64_t Next(Prng& prng) const;

 private:
  struct Bucket {
    uint64_t count_upto = 0;  // of this one and all earlier ones
    uint64_t length = 0;
  };

  uint64_t min_;
  uint64_t max_;
  std::optional<Zipfian> zipfian_;
  std::vector<Bucket> buckets_;
};

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_LENGTHS_H_
