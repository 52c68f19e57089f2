#include "tools/dump/dump_cluster.h"

#include <string>

#include "absl/time/time.h"
#include "common/status_macros.h"
#include "gateway/store/database_keys.h"
#include "tools/base/output.h"
#include "tools/records/records.h"

namespace whale::tools {

ClusterDump::ClusterDump(Client* client, absl::Duration timeout,
                         const ReadOptions& read, RecordWriter* output,
                         bool is_quiet)
    // Only primaries list keys, and the user may have asked for other replicas.
    : lists_values_(!read.any_replica && read.replica == 0),
      output_(output),
      progress_("dump", is_quiet || !NotesAreOnTerminal()),
      reader_(client, timeout, read, this) {}

absl::Status ClusterDump::DumpAll(std::optional<int> database) {
  const int first = database.value_or(0);
  WHALE_RETURN_IF_ERROR(
      reader_.ReadAll({.prefix = gateway::DatabasePrefix(first),
                       .with_reserved = first != 0,
                       .lists_values = lists_values_}));
  if (database) return absl::OkStatus();
  // Redis's databases 1 to 15, under their stored names.
  return reader_.ReadAll({.prefix = gateway::AllDatabasesPrefix(),
                          .with_reserved = true,
                          .lists_values = lists_values_});
}

absl::Status ClusterDump::DumpKeys(LineReader* lines, int database) {
  std::string line;
  while (OutputArrives()) {
    WHALE_ASSIGN_OR_RETURN(const bool more, lines->Next(&line));
    if (!more) break;
    if (line.empty()) continue;
    WHALE_ASSIGN_OR_RETURN(const std::string key,
                           UnescapeField(line.substr(0, line.find('\t'))));
    WHALE_RETURN_IF_ERROR(reader_.Add(gateway::StoredKey(database, key)));
  }
  return reader_.Finish();
}

absl::Status ClusterDump::Take(const FoundKey& found) {
  RecordWriter::Expiry expiry;
  if (found.ttl != absl::InfiniteDuration()) {
    expiry = {static_cast<uint64_t>(absl::ToInt64Milliseconds(found.ttl)),
              found.expires};
  }
  return output_->Write(found.key, found.value, expiry, found.typed);
}

absl::Status ClusterDump::OnTurn() {
  progress_.Turn(output_->records());
  return absl::OkStatus();
}

bool ClusterDump::WantsMore() const { return OutputArrives(); }

}  // namespace whale::tools
