// whale delete: deletes one key, or all keys with a prefix.
#include <memory>
#include <string>

#include "common/reserved_keys.h"
#include "tools/base/output.h"
#include "tools/keys/delete_prefix.h"
#include "tools/keys/operation.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

struct DeleteFlags : DeleteOptions {
  ClusterFlags cluster;
  uint64_t if_version = 0;
  std::string key;
};

// A variable or file that is meant for `whale list` must not change what is
// deleted, so only the command line chooses between KEY and --prefix. A dry run
// counts wherever it is set.
absl::Status CheckDelete(const DeleteFlags& flags, const Options& options) {
  if (options.HasArgument("KEY") == options.HasArgument("--prefix")) {
    return absl::InvalidArgumentError(
        "either KEY or --prefix is required, but not both");
  }
  if (options.HasArgument("KEY")) {
    if (flags.dry_run || options.HasArgument("--database")) {
      return absl::InvalidArgumentError(
          "--dry-run and --database need --prefix instead of KEY; nothing was "
          "deleted");
    }
    if (flags.keys.database != 0) {
      return absl::InvalidArgumentError(
          "nothing was changed: the environment or the file names another "
          "database, but KEY is always in database 0; set WHALE_DATABASE=0 if "
          "you mean that key, or use a Redis client");
    }
    return CheckOrdinaryKey(flags.key);
  }
  if (flags.keys.prefix.empty()) {
    return absl::InvalidArgumentError(
        "--prefix is empty, which would delete all keys; give at least one "
        "byte");
  }
  if (flags.if_version != 0) {
    return absl::InvalidArgumentError(
        "--if-version needs KEY instead of --prefix");
  }
  return CheckOrdinaryKey(flags.keys.prefix);
}

int RunDelete(const DeleteFlags& flags, const Options& options) {
  const absl::Status checked = CheckDelete(flags, options);
  if (!checked.ok()) return PrintError(checked);
  const auto client = ConnectTo(flags.cluster);
  if (!client.ok()) return PrintError(client.status());
  if (!options.HasArgument("KEY")) {
    const absl::Status status = DeletePrefix(client->get(), flags);
    return status.ok() ? kExitOk : PrintError(status);
  }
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
      "delete", "Deletes a key, or all keys with a prefix",
      "Exit code 1 when the key is not there, or has another version than "
      "--if-version.\n\n--prefix is not atomic: a key that is written "
      "meanwhile may be deleted or stay. It never deletes volumes, and exits "
      "with 0 even if no key matches.");
  auto flags = std::make_shared<DeleteFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  AddDurabilityFlag(&command.options, &flags->write);
  command.options.AddCount(
      "if-version", &flags->if_version,
      "delete only if the key has this version; 0: any version");
  flags->keys.AddFlags(&command.options,
                       "instead of KEY: all keys that begin with this; only on "
                       "the command line");
  command.options.AddFlag("dry-run", &flags->dry_run,
                          "only count what --prefix would delete");
  command.options.AddFlag("json", &flags->json, "print JSON");
  command.options.AddArgument("KEY", &flags->key, "1 B to 4 KiB",
                              /*required=*/false);
  command.run = [flags, &command] {
    return RunDelete(*flags, command.options);
  };
}

}  // namespace whale::tools
