#include "tools/keys/key_selection.h"

#include "common/status_macros.h"
#include "gateway/store/database_keys.h"

namespace whale::tools {

void KeySelection::AddFlags(Options* options, const std::string& prefix_help) {
  options->AddString("prefix", &prefix, prefix_help);
  options->AddCount("database", &database,
                    "database of the gateway; 0 has the keys of the SDKs", 0,
                    gateway::kDatabaseCount - 1);
}

absl::Status KeySelection::Walk(
    Client* client,
    absl::FunctionRef<absl::Status(const ListedKey&, std::string_view)> visit)
    const {
  ListOptions list{.prefix = gateway::StoredKey(database, prefix),
                   .with_reserved = database != 0};
  do {
    WHALE_ASSIGN_OR_RETURN(const ListResult page, client->ListKeys(list));
    for (const ListedKey& listed : page.keys) {
      WHALE_RETURN_IF_ERROR(
          visit(listed, gateway::SplitStoredKey(listed.key).second));
    }
    list.cursor = page.cursor;
  } while (!list.cursor.empty());
  return absl::OkStatus();
}

}  // namespace whale::tools
