#include "tools/load/loader.h"

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "tools/base/output.h"

namespace whale::tools {
namespace {

// The client copies each value in flight, and sends 16 MiB of them at a time.
constexpr uint64_t kMaxBytesInFlight = 32 * kMiB;
constexpr absl::Duration kLoaderWait = absl::Milliseconds(100);

}  // namespace

absl::Status Loader::Put(const std::string& key, std::string_view value,
                         const WriteOptions& options) {
  // Writes in flight together may take effect in any order.
  while (keys_.size() >= max_in_flight_ ||
         bytes_in_flight_ >= kMaxBytesInFlight || keys_.contains(key)) {
    Turn(kLoaderWait);
  }
  WHALE_RETURN_IF_ERROR(status_);
  const std::string* const in_flight = &*keys_.insert(key).first;
  const uint64_t size = key.size() + value.size();
  bytes_in_flight_ += size;
  const std::string stored_key = key_prefix_ + key;
  retention_.Add(stored_key, options);
  client_.PutAsync(stored_key, value, options,
                   [this, in_flight, size](absl::StatusOr<WriteResult> put) {
                     Done(*in_flight, size, put.status());
                   });
  return absl::OkStatus();
}

void Loader::Turn(absl::Duration max_wait) {
  client_.Poll(max_wait);
  progress_.Turn(records_);
}

void Loader::Count(std::string_view key, std::string_view value) {
  ++records_;
  bytes_ += key.size() + value.size();
}

absl::Status Loader::Drain() {
  while (!keys_.empty()) Turn(kLoaderWait);
  return status_;
}

absl::Status Loader::Finish(const std::string& source,
                            const absl::Status& reading) {
  absl::Status status = Drain();
  status.Update(reading);
  if (status.ok()) status = CheckRetention();
  if (status.ok()) return status;
  // A write that failed may still have taken effect.
  const bool has_written = records_ > 0 || !status_.ok();
  return absl::Status(
      status.code(),
      absl::StrCat(source, ": ", status.message(), " (", records_,
                   " records were written",
                   has_written ? "; loading again writes all records, and so "
                                 "undoes later writes to their keys)"
                               : ")"));
}

void Loader::Done(const std::string& key, uint64_t size,
                  const absl::Status& status) {
  if (status.ok()) {
    ++records_;
    bytes_ += size;
  } else if (status_.ok()) {
    status_ = absl::Status(status.code(),
                           absl::StrCat("writing key ", QuotedInput(key),
                                        " failed: ", status.message()));
  }
  bytes_in_flight_ -= size;
  keys_.erase(keys_.find(key));
}

std::string Loader::SummaryText() const {
  const double seconds = progress_.seconds();
  return absl::StrFormat(
      "loaded %d records, %d bytes in %.2f s (%.0f records/s)\n", records_,
      bytes_, seconds, static_cast<double>(records_) / seconds);
}

nlohmann::ordered_json Loader::SummaryJson() const {
  const double seconds = progress_.seconds();
  return {{"records", records_},
          {"bytes", bytes_},
          {"seconds", seconds},
          {"records_per_second", static_cast<double>(records_) / seconds}};
}

absl::Status PrintLoadSummary(const std::string& source, const LoadFlags& flags,
                              const Loader& loader, const SkippedKeys& skipped,
                              const nlohmann::ordered_json& more) {
  if (flags.json) {
    nlohmann::ordered_json summary = loader.SummaryJson();
    summary.update(more);
    summary["skipped"] = skipped.count();
    summary["skipped_by_reason"] = skipped.Json();
    Print(summary.dump() + "\n");
  } else {
    Print(loader.SummaryText() + skipped.Text());
  }
  if (skipped.count() == 0 || flags.skips_unsupported) return absl::OkStatus();
  FlushOutput().IgnoreError();  // Program reports it
  return absl::FailedPreconditionError(absl::StrCat(
      source, ": Whale cannot take ", skipped.count(),
      " of the keys, and all others were written; if you do not need those, "
      "the import is complete. --skip-unsupported makes that a success, but "
      "loading again undoes later writes"));
}

}  // namespace whale::tools
