// whale list: prints the keys of the cluster.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "common/status_macros.h"
#include "gateway/store/database_keys.h"
#include "tools/base/output.h"
#include "tools/keys/operation.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/records/format_record.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

struct ListFlags {
  ClusterFlags cluster;
  std::string prefix;
  int database = 0;
  uint64_t limit = 0;
  bool json = false;
};

// Visits only the keys of a prefix while the shards have sorted copies anyway.
class KeyPrinter {
 public:
  KeyPrinter(const ListFlags& flags, Client* client)
      : flags_(flags),
        client_(client),
        prefix_(gateway::StoredKey(flags.database, flags.prefix)),
        hidden_bytes_(gateway::DatabasePrefix(flags.database).size()) {}

  absl::Status Run() {
    if (!prefix_.empty()) {
      absl::Status status = ScanIfSorted();
      // The walk has its own words for a prefix that is too long.
      if (!absl::IsFailedPrecondition(status) &&
          !absl::IsInvalidArgument(status)) {
        return status;
      }
    }
    return Walk();
  }

 private:
  absl::Status ScanIfSorted() {
    for (const auto& entry :
         ScanRange(*client_, {.prefix = prefix_,
                             .limit = flags_.limit,
                             .keys_only = true,
                             .with_reserved = flags_.database != 0,
                             .if_sorted = true})) {
      if (!entry.ok()) return entry.status();
      PrintKey({entry->key, entry->version, entry->value_bytes});
      last_scanned_ = entry->key;
      if (!OutputArrives()) break;
    }
    return absl::OkStatus();
  }

  // Prints the keys that the scan has not.
  absl::Status Walk() {
    ListOptions options{.prefix = prefix_,
                        .with_reserved = flags_.database != 0};
    do {
      if (flags_.limit != 0) options.most_keys = flags_.limit - printed_;
      WHALE_ASSIGN_OR_RETURN(const ListResult page, client_->ListKeys(options));
      for (const ListedKey& listed : page.keys) {
        if (listed.key > last_scanned_) PrintKey(listed);
      }
      options.cursor = page.cursor;
      // A reader that has seen enough ends this.
    } while (!options.cursor.empty() &&
             (flags_.limit == 0 || printed_ < flags_.limit) &&
             FlushOutput().ok());
    return absl::OkStatus();
  }

  void PrintKey(const ListedKey& listed) {
    const std::string key = listed.key.substr(hidden_bytes_);
    const bool is_first = printed_++ == 0;
    if (flags_.json) {
      nlohmann::ordered_json out = KeyJson(key);
      out["version"] = listed.version;
      out["value_bytes"] = listed.value_bytes;
      PrintData(out.dump() + "\n");
      return;
    }
    if (is_first) PrintData(FileBeginning(RecordFormat::kTsv, key));
    PrintData(EscapeField(key) + "\n");
  }

  const ListFlags& flags_;
  Client* const client_;
  const std::string prefix_;
  const size_t hidden_bytes_;
  uint64_t printed_ = 0;
  std::string last_scanned_;
};

int RunList(const ListFlags& flags) {
  const auto client = ConnectTo(flags.cluster);
  if (!client.ok()) return PrintError(client.status());
  const absl::Status status = KeyPrinter(flags, client->get()).Run();
  return status.ok() ? kExitOk : PrintError(status);
}

}  // namespace

void RegisterList(Program& program) {
  Command& command = program.Add(
      "list", "Prints the keys of the cluster",
      "One key per line, in no useful order: whale scan sorts them. Tabs, "
      "newlines, carriage returns\nand backslashes in keys are escaped, as "
      "whale dump --keys reads them. A key that is written\nmeanwhile may come "
      "twice, and a new one may be missing.");
  auto flags = std::make_shared<ListFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  command.options.AddString("prefix", &flags->prefix,
                            "only keys that begin with this");
  command.options.AddCount(
      "database", &flags->database,
      "database of the gateway; 0 has the keys of the SDKs", 0,
      gateway::kDatabaseCount - 1);
  command.options.AddCount("limit", &flags->limit, "max keys to print; 0: all");
  command.options.AddFlag("json", &flags->json,
                          "print JSON, with versions and sizes of the values");
  command.run = [flags] { return RunList(*flags); };
}

}  // namespace whale::tools
