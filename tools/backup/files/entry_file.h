// The file of one shard in a backup: entries of its keys, in no useful order.
//
//   0           4         6      7   8         16           24
//   +-----------+---------+------+---+---------+------------+-----+-------+
//   | value len | key len | kind | t | version | expires ms | key | value |
//   +-----------+---------+------+---+---------+------------+-----+-------+
//
// t is 1 for a typed value, else 0.
// All integers little-endian. If a key has several entries, the highest version
// counts. The file's length and checksum are in the manifest,
// so a reader finds any damage at the file's end at the latest.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_BACKUP_FILES_ENTRY_FILE_H_
#define WHALE_TOOLS_BACKUP_FILES_ENTRY_FILE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/input_file.h"
#include "common/replacement_file.h"

namespace whale::tools {

enum class EntryKind : uint8_t {
  kPut = 1,
  kDeleted = 2,
  kUnchanged = 3,  // an earlier backup has the value of this version
};

struct Entry {
  EntryKind kind = EntryKind::kPut;
  uint64_t version = 0;
  int64_t expires_ms = 0;  // Unix time; 0: the key stays
  std::string key;
  std::string value;  // of kPut
  bool typed = false;
  bool operator==(const Entry&) const = default;
};

struct FileSummary {
  uint64_t entries = 0;
  uint64_t bytes = 0;
  uint32_t crc32c = 0;
  bool operator==(const FileSummary&) const = default;
};

class EntryWriter {
 public:
  // Errors of all functions: as ReplacementFile.
  static absl::StatusOr<EntryWriter> Create(const std::string& path);

  absl::Status Write(const Entry& entry);
  // The file is durable under its name when this returns ok.
  absl::Status Commit() { return file_.Commit(DirectorySync::kIfSupported); }
  const FileSummary& summary() const { return summary_; }

 private:
  explicit EntryWriter(ReplacementFile file) : file_(std::move(file)) {}

  ReplacementFile file_;
  FileSummary summary_;
};

class EntryReader {
 public:
  // Errors: as InputFile.
  static absl::StatusOr<EntryReader> Open(const std::string& path,
                                          const FileSummary& expected);

  // Returns false at the end. Errors: kDataLoss (the file is not as the summary
  // says), and those of InputFile.
  absl::StatusOr<bool> Next(Entry* entry);

 private:
  EntryReader(InputFile file, const FileSummary& expected)
      : file_(std::move(file)), expected_(expected) {}
  // Reads until `bytes_` has so many at `at_`, or the file ends.
  absl::Status Fill(size_t bytes);
  size_t available() const { return bytes_.size() - at_; }
  absl::Status Damaged(const std::string& how) const;

  InputFile file_;
  const FileSummary expected_;
  FileSummary found_;
  std::string bytes_;
  size_t at_ = 0;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BACKUP_FILES_ENTRY_FILE_H_
