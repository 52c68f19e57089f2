#include "bench/ycsb/workload.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"

namespace whale::bench::ycsb {
namespace {

constexpr std::array<Workload, 7> kWorkloads = {{
    {.letter = 'a', .reads = 0.5, .updates = 0.5},
    {.letter = 'b', .reads = 0.95, .updates = 0.05},
    {.letter = 'c', .reads = 1},
    {.letter = 'd',
     .reads = 0.95,
     .inserts = 0.05,
     .distribution = Distribution::kLatest},
    {.letter = 'e', .inserts = 0.05, .scans = 0.95},
    {.letter = 'f', .reads = 0.5, .read_modify_writes = 0.5},
    {.letter = 'w', .updates = 1},
}};

// A draw that finds no stored record is repeated so often.
constexpr int kMaxRedraws = 100;

}  // namespace

std::string_view OperationName(OperationKind kind) {
  switch (kind) {
    case OperationKind::kRead:
      return "READ";
    case OperationKind::kUpdate:
      return "UPDATE";
    case OperationKind::kInsert:
      return "INSERT";
    case OperationKind::kReadModifyWrite:
      return "READ-MODIFY-WRITE";
    case OperationKind::kScan:
      return "SCAN";
  }
  WHALE_CHECK(false);
}

std::string_view DistributionName(Distribution distribution) {
  switch (distribution) {
    case Distribution::kZipfian:
      return "zipfian";
    case Distribution::kLatest:
      return "latest";
    case Distribution::kUniform:
      return "uniform";
    case Distribution::kHotspot:
      return "hotspot";
    case Distribution::kSequential:
      return "sequential";
    case Distribution::kExponential:
      return "exponential";
  }
  WHALE_CHECK(false);
}

absl::StatusOr<Distribution> ParseDistribution(std::string_view name) {
  for (const Distribution d :
       {Distribution::kZipfian, Distribution::kLatest, Distribution::kUniform,
        Distribution::kHotspot, Distribution::kSequential,
        Distribution::kExponential}) {
    if (name == DistributionName(d)) return d;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("no distribution is called \"", std::string(name),
                   "\"; there are zipfian, latest, uniform, hotspot, "
                   "sequential and exponential"));
}

absl::StatusOr<Workload> WorkloadByName(std::string_view name) {
  const std::string lower =
      absl::AsciiStrToLower(absl::string_view(name.data(), name.size()));
  for (const Workload& workload : kWorkloads) {
    if (lower.size() == 1 && lower[0] == workload.letter) return workload;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("no workload is called \"", std::string(name),
                   "\"; use a to f or w, or give a workload file with -P"));
}

void InsertSequence::Stored(uint64_t record) {
  const std::lock_guard<std::mutex> lock(mutex_);
  uint64_t stored = stored_.load(std::memory_order_relaxed);
  if (record != stored) {
    early_.insert(record);
    return;
  }
  ++stored;
  while (!early_.empty() && *early_.begin() == stored) {
    early_.erase(early_.begin());
    ++stored;
  }
  stored_.store(stored, std::memory_order_release);
}

Chooser::Chooser(const Workload& workload, InsertSequence* sequence,
                 uint64_t seed, const RecordRange& range, uint64_t operations)
    : workload_(workload),
      sequence_(sequence),
      prng_(seed),
      first_(range.first),
      count_(range.CountAmong(sequence->loaded())),
      scan_lengths_(
          workload.has_skewed_scans
              ? Lengths::Skewed(workload.min_scan_length,
                                workload.max_scan_length)
              : Lengths(workload.min_scan_length, workload.max_scan_length)) {
  if (workload.inserts == 1 && count_ == 0) return;  // it chooses no record
  WHALE_CHECK(count_ > 0);
  if (workload.distribution == Distribution::kLatest) {
    latest_.emplace(sequence->stored());
  }
  if (workload.distribution != Distribution::kZipfian) return;
  // As in YCSB, there is room for twice the expected inserts. So the popular
  // records stay the same while new ones come.
  const double inserts = operations != kNoOperationLimit
                             ? static_cast<double>(operations) *
                                   workload.inserts / sequence->processes()
                             : 0;
  // YCSB's range includes its upper end. Its size is the modulus of a hash, so
  // with one record less, all popular records would be others.
  zipfian_.emplace(count_ + 1 +
                   static_cast<uint64_t>(std::min(2 * inserts, 1e18)));
}

OperationKind Chooser::NextKind() {
  double u = prng_.NextDouble();
  if ((u -= workload_.reads) < 0) return OperationKind::kRead;
  if ((u -= workload_.updates) < 0) return OperationKind::kUpdate;
  if ((u -= workload_.inserts) < 0) return OperationKind::kInsert;
  if ((u -= workload_.read_modify_writes) < 0) {
    return OperationKind::kReadModifyWrite;
  }
  if ((u -= workload_.scans) < 0) return OperationKind::kScan;
  return OperationKind::kRead;  // the shares' sum, rounded below 1
}

uint64_t Chooser::NextRecord() {
  switch (workload_.distribution) {
    case Distribution::kZipfian:
      return sequence_->NumberOf(NextZipfian());
    case Distribution::kLatest:
      return sequence_->NumberOf(latest_->Next(prng_, sequence_->stored()));
    case Distribution::kUniform:
      return first_ + prng_.Below(count_);
    case Distribution::kHotspot:
      return first_ + NextOfHotspot();
    case Distribution::kSequential:
      return first_ + sequence_->NextInOrder() % count_;
    case Distribution::kExponential:
      return sequence_->NumberOf(NextExponential());
  }
  WHALE_CHECK(false);
}

uint64_t Chooser::NextZipfian() {
  // The records after this client's part may not have been loaded.
  const bool is_last_part = first_ + count_ == sequence_->loaded();
  const uint64_t stored = is_last_part ? sequence_->stored() - first_ : count_;
  uint64_t drawn = zipfian_->Next(prng_);
  for (int i = 0; drawn >= stored && i < kMaxRedraws; ++i) {
    drawn = zipfian_->Next(prng_);
  }
  return first_ + (drawn < stored ? drawn : drawn % stored);
}

uint64_t Chooser::NextOfHotspot() {
  const auto hot = static_cast<uint64_t>(static_cast<double>(count_) *
                                         workload_.hot_records);
  if (hot == 0 || hot >= count_) return prng_.Below(count_);
  return prng_.Chance(workload_.hot_operations)
             ? prng_.Below(hot)
             : hot + prng_.Below(count_ - hot);
}

// By the inverse of the distribution of ages, cut off at the oldest record.
uint64_t Chooser::NextExponential() {
  const uint64_t stored = sequence_->stored();
  const double rate =
      -std::log1p(-workload_.recent_percent / 100) /
      (static_cast<double>(sequence_->loaded()) * workload_.recent_records);
  const double within = -std::expm1(-rate * static_cast<double>(stored));
  const auto age =
      static_cast<uint64_t>(-std::log1p(-prng_.NextDouble() * within) / rate);
  return stored - 1 - std::min(age, stored - 1);
}

}  // namespace whale::bench::ycsb
