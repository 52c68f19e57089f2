#include "tools/load/loader.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/check.h"
#include "tools/base/output.h"

namespace whale::tools {

absl::Status Loader::Put(const std::string& key, std::string_view value,
                         const WriteOptions& options) {
  WHALE_CHECK(!options.if_absent || on_existing_ != nullptr);
  const std::string stored_key = key_prefix_ + key;
  retention_.Add(stored_key, options);
  return writer_.Add(
      {.key = stored_key, .value = value, .options = options},
      [this](const Mutation& put, bool wrote) { Done(put, wrote); });
}

void Loader::Turn(absl::Duration max_wait) {
  writer_.Send();
  writer_.Poll(max_wait);
  progress_.Turn(records_);
}

void Loader::Count(std::string_view key, std::string_view value) {
  ++records_;
  bytes_ += key.size() + value.size();
}

absl::Status Loader::Finish(const std::string& source,
                            const absl::Status& reading) {
  absl::Status status = Drain();
  // A write that failed may still have taken effect.
  const bool has_written = records_ > 0 || !status.ok();
  status.Update(reading);
  if (status.ok()) status = CheckRetention();
  if (status.ok()) return status;
  return absl::Status(
      status.code(),
      absl::StrCat(source, ": ", status.message(), " (", records_,
                   " records were written",
                   has_written ? "; loading again writes all records, and so "
                                 "undoes later writes to their keys)"
                               : ")"));
}

void Loader::Done(const Mutation& put, bool wrote) {
  if (wrote) {
    Count(put.key.substr(key_prefix_.size()), put.value);
  } else {
    retention_.Remove(put.key);
    on_existing_(put);
  }
  progress_.Turn(records_);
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
