#include "tools/bench/ycsb_settings.h"

#include <initializer_list>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/time/time.h"
#include "daemon/status/status_json.h"

namespace whale::tools {
namespace {

using SettingsJson = nlohmann::ordered_json;

const char* ConsistencyWord(Consistency consistency) {
  if (consistency == Consistency::kLinearizable) return "linearizable";
  return consistency == Consistency::kSession ? "session" : "stale";
}

// Returns `entries`, each with only these of its members.
SettingsJson WithOnly(const SettingsJson& entries,
                      std::initializer_list<const char*> names) {
  SettingsJson kept = SettingsJson::array();
  for (const SettingsJson& entry : entries) {
    SettingsJson one = SettingsJson::object();
    for (const char* name : names) {
      if (entry.contains(name)) one[name] = entry.at(name);
    }
    kept.push_back(std::move(one));
  }
  return kept;
}

SettingsJson ClusterSettings(const proto::ClusterStatus& status) {
  const SettingsJson all = SettingsJson::parse(daemon::StatusJson(status));
  SettingsJson shards = WithOnly(all.at("shards"), {"shard", "policy"});
  for (int s = 0; s < status.map().shards_size(); ++s) {
    shards.at(s)["chain"] = status.map().shards(s).members();
  }
  return {{"version", status.map().cluster_version()},
          {"key_tags", status.map().key_tags()},
          {"servers", WithOnly(all.at("servers"),
                               {"server", "alive", "release", "machine", "zone",
                                "fabric", "fabric_detail", "domain", "survives",
                                "segment_bytes", "pool_segments"})},
          {"shards", std::move(shards)}};
}

}  // namespace

std::string YcsbSettingsJson(const ClusterFlags& flags, const ReadOptions& read,
                             const WriteOptions& write,
                             const proto::ClusterStatus& status) {
  const absl::StatusOr<ClientOptions> client = ClientOptionsOf(flags);
  const SettingsJson json = {
      {"store", "whale"},
      {"client",
       {{"durability", write.durability == Durability::kReplicated
                           ? "replicated"
                           : "committed"},
        {"consistency", ConsistencyWord(read.consistency)},
        {"any_replica", read.any_replica},
        {"replica", read.replica},
        {"timeout_ms", absl::ToDoubleMilliseconds(flags.timeout)},
        {"fabric", flags.fabric},
        {"verbs", flags.verbs},
        {"tls", client.ok() && !client->tls_ca_file.empty()}}},
      {"cluster", ClusterSettings(status)}};
  return json.dump(-1, ' ', false, SettingsJson::error_handler_t::replace);
}

}  // namespace whale::tools
