// whale delete: deletes one key.
#include <memory>
#include <string>

#include "common/reserved_keys.h"
#include "tools/commands/operation.h"
#include "tools/options/cluster_flags.h"
#include "tools/program.h"

namespace whale::tools {
namespace {

struct DeleteFlags {
  ClusterFlags cluster;
  WriteOptions write;
  bool json = false;
  uint64_t if_version = 0;
  std::string key;
};

int RunDelete(const DeleteFlags& flags) {
  const absl::Status ordinary = CheckOrdinaryKey(flags.key);
  if (!ordinary.ok()) return PrintError(ordinary);
  const auto client = ConnectTo(flags.cluster);
  if (!client.ok()) return PrintError(client.status());
  return PrintWrite(
      flags.key,
      flags.if_version == 0
          ? (*client)->Delete(flags.key, flags.write)
          : (*client)->DeleteIf(flags.key, flags.if_version, flags.write),
      flags.json);
}

}  // namespace

void RegisterDelete(Program& program) {
  Command& command = program.Add(
      "delete", "Deletes a key",
      "Exit code 1 when the key is not there, or has another version than "
      "--if-version.");
  auto flags = std::make_shared<DeleteFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  AddDurabilityFlag(&command.options, &flags->write);
  command.options.AddCount(
      "if-version", &flags->if_version,
      "delete only if the key has this version; 0: any version");
  command.options.AddFlag("json", &flags->json, "print JSON");
  command.options.AddArgument("KEY", &flags->key, "1 B to 4 KiB");
  command.run = [flags] { return RunDelete(*flags); };
}

}  // namespace whale::tools
