#include "tools/backup/files/entry_file.h"

#include <cstring>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "common/append_read.h"
#include "common/crc32c.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::tools {
namespace {

constexpr size_t kReadBytes = kMiB;

struct EntryHeader {
  uint32_t value_bytes;
  uint16_t key_bytes;
  EntryKind kind;
  uint8_t typed;
  uint64_t version;
  int64_t expires_ms;
};
static_assert(sizeof(EntryHeader) == 24);

bool IsWellFormed(const EntryHeader& header) {
  return header.kind >= EntryKind::kPut &&
         header.kind <= EntryKind::kUnchanged && header.typed <= 1 &&
         header.key_bytes >= 1 && header.key_bytes <= kMaxKeyBytes &&
         header.value_bytes <=
             (header.kind == EntryKind::kPut ? kMaxValueBytes : 0);
}

}  // namespace

absl::StatusOr<EntryWriter> EntryWriter::Create(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(ReplacementFile file,
                         ReplacementFile::Create(path, 0600));
  return EntryWriter(std::move(file));
}

absl::Status EntryWriter::Write(const Entry& entry) {
  const EntryHeader header{
      .value_bytes = static_cast<uint32_t>(entry.value.size()),
      .key_bytes = static_cast<uint16_t>(entry.key.size()),
      .kind = entry.kind,
      .typed = static_cast<uint8_t>(entry.typed),
      .version = entry.version,
      .expires_ms = entry.expires_ms};
  for (const std::string_view part :
       {std::string_view(reinterpret_cast<const char*>(&header),
                         sizeof(header)),
        std::string_view(entry.key), std::string_view(entry.value)}) {
    summary_.crc32c = ExtendCrc32c(summary_.crc32c, part.data(), part.size());
    summary_.bytes += part.size();
    WHALE_RETURN_IF_ERROR(file_.Write(part));
  }
  ++summary_.entries;
  return absl::OkStatus();
}

absl::StatusOr<EntryReader> EntryReader::Open(const std::string& path,
                                              const FileSummary& expected) {
  WHALE_ASSIGN_OR_RETURN(InputFile file, InputFile::Open(path));
  return EntryReader(std::move(file), expected);
}

absl::Status EntryReader::Damaged(const std::string& how) const {
  return absl::DataLossError(
      absl::StrCat(file_.name(), " is damaged: ", how,
                   "; restore an earlier backup (--backup), and begin the next "
                   "one in another folder"));
}

absl::Status EntryReader::Fill(size_t bytes) {
  while (available() < bytes) {
    bytes_.erase(0, at_);
    at_ = 0;
    const size_t before = bytes_.size();
    WHALE_ASSIGN_OR_RETURN(
        const size_t count,
        AppendRead(&bytes_, kReadBytes, [&](char* to, size_t most_bytes) {
          return file_.Read(to, most_bytes);
        }));
    if (count == 0) return absl::OkStatus();
    found_.crc32c = ExtendCrc32c(found_.crc32c, bytes_.data() + before, count);
    found_.bytes += count;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> EntryReader::Next(Entry* entry) {
  EntryHeader header;
  WHALE_RETURN_IF_ERROR(Fill(sizeof(header)));
  if (available() == 0) {
    if (found_ == expected_) return false;
    return Damaged(found_.bytes == expected_.bytes
                       ? "it does not have its checksum"
                       : absl::StrCat("it has ", found_.bytes, " of ",
                                      expected_.bytes, " bytes"));
  }
  const auto at = [this] { return found_.bytes - available(); };
  if (available() < sizeof(header)) {
    return Damaged(absl::StrCat("it ends within the entry at byte ", at()));
  }
  std::memcpy(&header, bytes_.data() + at_, sizeof(header));
  if (!IsWellFormed(header)) {
    return Damaged(absl::StrCat("there is no entry at byte ", at()));
  }
  const size_t body_bytes = size_t{header.key_bytes} + header.value_bytes;
  WHALE_RETURN_IF_ERROR(Fill(sizeof(header) + body_bytes));
  if (available() < sizeof(header) + body_bytes) {
    return Damaged(absl::StrCat("it ends within the entry at byte ", at()));
  }
  const char* const key = bytes_.data() + at_ + sizeof(header);
  entry->kind = header.kind;
  entry->typed = header.typed != 0;
  entry->version = header.version;
  entry->expires_ms = header.expires_ms;
  entry->key.assign(key, header.key_bytes);
  entry->value.assign(key + header.key_bytes, header.value_bytes);
  at_ += sizeof(header) + body_bytes;
  ++found_.entries;
  return true;
}

}  // namespace whale::tools
