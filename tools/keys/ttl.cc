// whale ttl: reads and changes the lifetime of a key.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/reserved_keys.h"
#include "tools/base/output.h"
#include "tools/keys/operation.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/options/value_parse.h"

namespace whale::tools {
namespace {

struct TtlFlags {
  ClusterFlags cluster;
  WriteOptions write;
  bool json = false;
  std::string key;
  std::string lifetime;
};

int PrintLifetime(const std::string& key,
                  const absl::StatusOr<HeadResult>& result, bool json) {
  if (!result.ok()) return PrintOutcome(result.status());
  if (json) {
    nlohmann::ordered_json out = KeyJson(key);
    AddLifetime(result->lifetime, &out);
    out["version"] = result->version;
    Print(out.dump() + "\n");
  } else if (result->lifetime == absl::InfiniteDuration()) {
    Print("none\n");
  } else {
    Print(absl::StrCat(absl::FormatDuration(result->lifetime), "\n"));
  }
  return kExitOk;
}

int RunTtl(const TtlFlags& flags, bool sets) {
  if (sets) {
    const absl::Status ordinary = CheckOrdinaryKey(flags.key);
    if (!ordinary.ok()) return PrintError(ordinary);
  }
  absl::Duration lifetime = absl::InfiniteDuration();
  if (sets && flags.lifetime != "none") {
    const auto parsed = ParseDuration(flags.lifetime);
    if (!parsed.ok()) return PrintError(parsed.status());
    lifetime = *parsed;
  }
  const auto client = ConnectTo(flags.cluster);
  if (!client.ok()) return PrintError(client.status());
  if (!sets) {
    return PrintLifetime(flags.key, (*client)->Head(flags.key), flags.json);
  }
  return PrintWrite(flags.key,
                    (*client)->SetLifetime(flags.key, lifetime, flags.write),
                    flags.json);
}

}  // namespace

void RegisterTtl(Program& program) {
  Command& command = program.Add(
      "ttl", "Prints or changes a key's TTL",
      "Without TTL, prints the time that is left, or \"none\" if the key "
      "stays. Exit code 1 when\nthe key is not there.");
  auto flags = std::make_shared<TtlFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  AddDurabilityFlag(&command.options, &flags->write);
  command.options.AddFlag("json", &flags->json, "print JSON");
  command.options.AddArgument("KEY", &flags->key, "1 B to 4 KiB");
  command.options.AddArgument(
      "TTL", &flags->lifetime,
      "the new time, such as 250ms, 10s or 24h; none: the key stays",
      /*required=*/false);
  command.options.UnneededIf({"durability"},
                             "without a TTL, nothing is written",
                             [flags] { return flags->lifetime.empty(); });
  command.run = [flags, &command] {
    return RunTtl(*flags, command.options.HasArgument("TTL"));
  };
}

}  // namespace whale::tools
