#include "tools/backup/unrestored_file.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <random>
#include <utility>

#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "common/status_macros.h"
#include "tools/backup/history.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

// Runs hold no lock, and may be on several hosts, so the time is not enough.
std::string NewUnrestoredName() {
  std::random_device random;
  return absl::StrFormat(
      "unrestored-%s-%08x%08x.tsv",
      absl::FormatTime("%Y%m%dT%H%M%SZ", absl::Now(), absl::UTCTimeZone()),
      random(), random());
}

}  // namespace

UnrestoredFile::UnrestoredFile(const std::string& directory)
    : path_(std::filesystem::path(OutsideOfSeries(directory)) /
            NewUnrestoredName()) {}

void UnrestoredFile::Add(const Entry& entry) {
  if (status_.ok()) status_ = Write(entry);
}

absl::Status UnrestoredFile::Write(const Entry& entry) {
  std::string text;
  if (!file_) {
    WHALE_ASSIGN_OR_RETURN(ReplacementFile file,
                           ReplacementFile::Create(path_, 0600));
    file_.emplace(std::move(file));
    text = FileBeginning(RecordFormat::kTsv, entry.key);
  }
  // A key that has just expired must not become one that stays.
  const int64_t ttl_ms =
      entry.expires_ms == 0
          ? 0
          : std::max<int64_t>(
                entry.expires_ms - absl::ToUnixMillis(absl::Now()), 1);
  return file_->Write(text +
                      FormatRecord(RecordFormat::kTsv, entry.key, entry.value,
                                   static_cast<uint64_t>(ttl_ms), entry.typed));
}

absl::StatusOr<std::string> UnrestoredFile::Commit() {
  WHALE_RETURN_IF_ERROR(status_);
  if (!file_) return std::string();
  WHALE_RETURN_IF_ERROR(file_->Commit(DirectorySync::kIfSupported));
  return path_;
}

}  // namespace whale::tools
