#include "tools/dump/dump_cluster.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "gateway/store/database_keys.h"
#include "tools/base/output.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

constexpr size_t kMostDumpReads = 256;
// Values that are being read, or wait behind a slow one.
constexpr size_t kMostWaitingBytes = 64 << 20;

}  // namespace

ClusterDump::ClusterDump(Client* client, absl::Duration timeout,
                         const ReadOptions& read, RecordWriter* output,
                         bool is_quiet)
    : client_(client),
      bulk_(client, timeout),
      read_(read),
      output_(output),
      progress_("dump", is_quiet || !NotesAreOnTerminal()) {}

absl::Status ClusterDump::DumpAll(std::optional<int> database) {
  const int first = database.value_or(0);
  WHALE_RETURN_IF_ERROR(AddListed(
      {.prefix = gateway::DatabasePrefix(first), .with_reserved = first != 0}));
  // Redis's databases 1 to 15, under their stored names.
  if (!database) {
    WHALE_RETURN_IF_ERROR(AddListed(
        {.prefix = gateway::AllDatabasesPrefix(), .with_reserved = true}));
  }
  return Finish();
}

absl::Status ClusterDump::AddListed(ListOptions list) {
  do {
    WHALE_ASSIGN_OR_RETURN(ListResult page, client_->ListKeys(list));
    for (ListedKey& listed : page.keys) {
      WHALE_RETURN_IF_ERROR(Add(std::move(listed.key), listed.value_bytes));
    }
    list.cursor = std::move(page.cursor);
  } while (!list.cursor.empty() && OutputArrives());
  return absl::OkStatus();
}

absl::Status ClusterDump::DumpKeys(LineReader* lines, int database) {
  std::string line;
  while (OutputArrives()) {
    WHALE_ASSIGN_OR_RETURN(const bool more, lines->Next(&line));
    if (!more) break;
    if (line.empty()) continue;
    WHALE_ASSIGN_OR_RETURN(const std::string key,
                           UnescapeField(line.substr(0, line.find('\t'))));
    WHALE_RETURN_IF_ERROR(Add(gateway::StoredKey(database, key)));
  }
  return Finish();
}

absl::Status ClusterDump::Add(std::string key, size_t listed_bytes) {
  while (reads_.size() >= kMostDumpReads ||
         waiting_bytes_ > kMostWaitingBytes) {
    WHALE_RETURN_IF_ERROR(Turn());
  }
  Read* read = &reads_.emplace_back();  // stays there until it is written
  read->key = std::move(key);
  read->bytes = listed_bytes;
  waiting_bytes_ += listed_bytes;
  bulk_.GetAsync(read->key, read_,
                 [this, read](absl::StatusOr<ReadResult> result) {
                   waiting_bytes_ -= read->bytes;
                   read->bytes = result.ok() ? result->value.size() : 0;
                   waiting_bytes_ += read->bytes;
                   read->result = std::move(result);
                 });
  return absl::OkStatus();
}

absl::Status ClusterDump::Finish() {
  while (!reads_.empty()) WHALE_RETURN_IF_ERROR(Turn());
  return absl::OkStatus();
}

absl::Status ClusterDump::Turn() {
  bulk_.Poll(absl::Milliseconds(100));
  while (!reads_.empty() && reads_.front().result) {
    WHALE_RETURN_IF_ERROR(Write(reads_.front()));
    reads_.pop_front();
  }
  progress_.Turn(output_->records());
  return absl::OkStatus();
}

absl::Status ClusterDump::Write(const Read& read) {
  const absl::StatusOr<ReadResult>& result = *read.result;
  if (absl::IsNotFound(result.status())) {
    ++absent_;
    return absl::OkStatus();
  }
  if (!result.ok()) {
    return absl::Status(result.status().code(),
                        absl::StrCat("reading key ", QuotedInput(read.key),
                                     " failed: ", result.status().message()));
  }
  waiting_bytes_ -= read.bytes;
  RecordWriter::Expiry expiry;
  if (result->lifetime != absl::InfiniteDuration()) {
    expiry = {
        static_cast<uint64_t>(absl::ToInt64Milliseconds(result->lifetime)),
        result->expires};
  }
  return output_->Write(read.key, result->value, expiry, result->typed);
}

}  // namespace whale::tools
