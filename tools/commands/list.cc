// whale list: prints the keys of the cluster.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "gateway/database_keys.h"
#include "tools/commands/operation.h"
#include "tools/options/cluster_flags.h"
#include "tools/output.h"
#include "tools/program.h"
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

void PrintKey(const ListedKey& listed, bool is_first, bool json) {
  if (json) {
    nlohmann::ordered_json out = KeyJson(listed.key);
    out["version"] = listed.version;
    out["value_bytes"] = listed.value_bytes;
    Print(out.dump() + "\n");
    return;
  }
  if (is_first) Print(FileBeginning(RecordFormat::kTsv, listed.key));
  Print(EscapeField(listed.key) + "\n");
}

int RunList(const ListFlags& flags) {
  const auto client = ConnectTo(flags.cluster);
  if (!client.ok()) return PrintError(client.status());
  const size_t hidden_bytes = gateway::DatabasePrefix(flags.database).size();
  ListOptions options{
      .prefix = gateway::StoredKey(flags.database, flags.prefix),
      .with_reserved = flags.database != 0};
  uint64_t printed = 0;
  do {
    if (flags.limit != 0) options.most_keys = flags.limit - printed;
    auto page = (*client)->ListKeys(options);
    if (!page.ok()) return PrintError(page.status());
    for (ListedKey& listed : page->keys) {
      listed.key.erase(0, hidden_bytes);
      PrintKey(listed, printed++ == 0, flags.json);
    }
    options.cursor = page->cursor;
    // A reader that has seen enough ends this.
  } while (!options.cursor.empty() &&
           (flags.limit == 0 || printed < flags.limit) && FlushOutput().ok());
  return kExitOk;
}

}  // namespace

void RegisterList(Program& program) {
  Command& command = program.Add(
      "list", "Prints the keys of the cluster",
      "One key per line, in no useful order: pipe them through sort. Tabs, "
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
