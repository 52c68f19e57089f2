#include "tools/options/formation_flags.h"

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"

namespace whale::tools {
namespace {

void AddMicroseconds(Options* options, const std::string& name,
                     const std::string& shown, uint64_t* value,
                     const std::string& help) {
  options->Add(name, "TIME", shown, help,
               [value](std::string_view text) -> absl::Status {
                 WHALE_ASSIGN_OR_RETURN(const absl::Duration time,
                                        ParseDuration(text));
                 *value = absl::ToInt64Microseconds(time);
                 return absl::OkStatus();
               });
}

}  // namespace

void AddAutoBytes(Options* options, const std::string& name,
                  std::optional<uint64_t>* value, const std::string& help) {
  options->Add(name, "SIZE|auto", "auto", help,
               [value](std::string_view text) -> absl::Status {
                 if (text == "auto") {
                   value->reset();
                   return absl::OkStatus();
                 }
                 WHALE_ASSIGN_OR_RETURN(*value, ParseBytes(text));
                 return absl::OkStatus();
               });
}

void AddShardsFlag(Options* options, uint32_t* shards,
                   const std::string& help) {
  options->Add(
      "shards", "N|auto", *shards == 0 ? "auto" : std::to_string(*shards), help,
      [shards](std::string_view text) -> absl::Status {
        *shards = 0;
        if (text == "auto") return absl::OkStatus();
        WHALE_ASSIGN_OR_RETURN(const uint64_t count,
                               ParseCount(text, 1, control::kMaxShards));
        *shards = static_cast<uint32_t>(count);
        return absl::OkStatus();
      });
}

void AddWhenFull(Options* options, bool* evicts, const char* shown) {
  if (shown == nullptr) shown = *evicts ? "evict" : "refuse";
  options->Add(
      "when-full", "refuse|evict", shown,
      "what happens before live data fills a pool: puts are refused, "
      "or the keys written longest ago are deleted",
      [evicts](std::string_view text) -> absl::Status {
        if (text != "refuse" && text != "evict") {
          return absl::InvalidArgumentError("it must be `refuse` or `evict`");
        }
        *evicts = text == "evict";
        return absl::OkStatus();
      });
}

void AddFailover(Options* options, bool* waits_for_lease, const char* shown) {
  if (shown == nullptr) shown = *waits_for_lease ? "lease" : "fast";
  options->Add(
      "failover", "fast|lease", shown,
      "when a failed server is excluded: as soon as the others agree "
      "that it has failed, or only after --lease",
      [waits_for_lease](std::string_view text) -> absl::Status {
        if (text != "fast" && text != "lease") {
          return absl::InvalidArgumentError("it must be `fast` or `lease`");
        }
        *waits_for_lease = text == "lease";
        return absl::OkStatus();
      });
}

void AddReads(Options* options, ReadPolicy* reads, const char* shown) {
  options->Add(
      "reads", "auto|leased|confirmed", shown,
      "how a replica proves that a linearizable read is current: by a round "
      "trip to all other replicas (confirmed), or by clocks where it can "
      "(leased). With `leased`, a read can return an old value after a "
      "hypervisor has paused VMs. With `auto`, replicas use clocks only on "
      "physical hosts, or if the whole cluster shares one machine's memory",
      [reads](std::string_view text) -> absl::Status {
        using enum ReadPolicy;
        for (const ReadPolicy named : {kAuto, kLeased, kConfirmed}) {
          if (text != ReadPolicyName(named)) continue;
          *reads = named;
          return absl::OkStatus();
        }
        return absl::InvalidArgumentError(
            "it must be `auto`, `leased` or `confirmed`");
      });
}

void AddSyncs(Options* options, bool* syncs_majority, const char* shown) {
  options->Add(
      "syncs", "all|majority", shown,
      "how many disks a write waits for. With `majority` and three replicas, "
      "writes do not wait for one stalled disk, but the loss of two disks can "
      "take the last acknowledged writes. If a server is absent after a power "
      "loss, a corrupt last sync on another can take them too, usually without "
      "a report, and a very recent snapshot can let versions and fencing "
      "tokens repeat",
      [syncs_majority](std::string_view text) -> absl::Status {
        if (text != "all" && text != "majority") {
          return absl::InvalidArgumentError("it must be `all` or `majority`");
        }
        *syncs_majority = text == "majority";
        return absl::OkStatus();
      });
}

void AddBalance(Options* options, bool* balances_load, const char* shown) {
  options->Add(
      "balance", "count|load", shown,
      "what spreads the primaries: their number, or also the servers' CPU load",
      [balances_load](std::string_view text) -> absl::Status {
        if (text != "count" && text != "load") {
          return absl::InvalidArgumentError("it must be `count` or `load`");
        }
        *balances_load = text == "load";
        return absl::OkStatus();
      });
}

absl::StatusOr<uint64_t> ParseReplaceAfter(std::string_view text) {
  if (text == "never") return 0;
  WHALE_ASSIGN_OR_RETURN(const absl::Duration time, ParseDuration(text));
  if (time < absl::Microseconds(control::kMinReplaceAfterUs)) {
    return absl::InvalidArgumentError("it must be at least 1s, or `never`");
  }
  return static_cast<uint64_t>(absl::ToInt64Microseconds(time));
}

void AddFormationFlags(Options* options, control::ClusterOptions* cluster,
                       uint32_t shards) {
  const Options::Section section(options, "New cluster");
  cluster->shard_count = shards;
  cluster->key_tags = control::kDefaultKeyTags;
  options->AddCount("replicas", &cluster->replicas,
                    "servers that hold each shard", 1, control::kMaxReplicas);
  AddShardsFlag(
      options, &cluster->shard_count,
      "shards of a new cluster; whale admin split adds more. auto: as in "
      "the servers' pools");
  options->AddFlag("key-tags", &cluster->key_tags,
                   "place keys with the same {tag} in one shard, so that a "
                   "transaction can have them all. A new cluster has key tags "
                   "unless this is --key-tags=false");
  options->AddCount(
      "first-version", &cluster->first_version,
      "begin all versions at or above this one, so that they keep "
      "growing across a restore; whale backup --list prints it",
      0, control::kMaxFirstVersion);
  options->AddCount(
      "mirrors", &cluster->mirrors,
      "backups that must have a value before its write is acknowledged", 0,
      control::kMaxReplicas - 1);
  AddAutoBytes(
      options, "by-value-max-bytes", &cluster->by_value_max_bytes,
      "records up to this size are sent whole to every backup at once");
  options->AddBytes("window-bytes", &cluster->window_bytes,
                    "max acknowledged bytes that are not yet on every replica");
  AddMicroseconds(options, "lease", "2s", &cluster->lease_us,
                  "a server that is silent for this time is excluded");
  AddFailover(options, &cluster->waits_for_lease);
  AddReads(options, &cluster->reads, "auto");
  AddSyncs(options, &cluster->syncs_majority, "all");
  options->Add("replace-after", "TIME|never", "never", kReplaceAfterHelp,
               [cluster](std::string_view text) -> absl::Status {
                 WHALE_ASSIGN_OR_RETURN(cluster->replace_after_us,
                                        ParseReplaceAfter(text));
                 return absl::OkStatus();
               });
  AddBalance(options, &cluster->balances_load, "count");
  AddMicroseconds(options, "session-lease", "60s", &cluster->session_lease_us,
                  "a client's session that is silent for this time ends");
  options->AddBytes("copy-bytes-per-second", &cluster->copy_bytes_per_second,
                    "limit for copying other servers' logs to one server");
  options->Add("min-replicas", "N|auto", "auto",
               "replicas that a shard needs to acknowledge writes; auto: 2 if "
               "it has 3 or more",
               [cluster](std::string_view text) -> absl::Status {
                 if (text == "auto") {
                   cluster->min_replicas.reset();
                   return absl::OkStatus();
                 }
                 WHALE_ASSIGN_OR_RETURN(
                     const uint64_t count,
                     ParseCount(text, 1, control::kMaxReplicas));
                 cluster->min_replicas = static_cast<uint32_t>(count);
                 return absl::OkStatus();
               });
  AddWhenFull(options, &cluster->evicts);
  options->AddCount("primaries-on", &cluster->primaries_on,
                    "place all primaries on this server; 0: spread them", 0,
                    control::kMaxReplicas);
}

std::vector<std::string> FormationArguments(
    const control::ClusterOptions& cluster) {
  const auto number = [](uint64_t value) { return std::to_string(value); };
  const auto optional = [](const auto& value) {
    return value ? std::to_string(*value) : std::string("auto");
  };
  std::vector<std::string> arguments = {
      "--replicas",
      number(cluster.replicas),
      "--shards",
      cluster.shard_count == 0 ? "auto" : number(cluster.shard_count),
      "--mirrors",
      number(cluster.mirrors),
      "--by-value-max-bytes",
      optional(cluster.by_value_max_bytes),
      "--window-bytes",
      number(cluster.window_bytes),
      "--lease",
      absl::StrCat(cluster.lease_us, "us"),
      "--session-lease",
      absl::StrCat(cluster.session_lease_us, "us"),
      "--copy-bytes-per-second",
      number(cluster.copy_bytes_per_second),
      "--min-replicas",
      optional(cluster.min_replicas),
      "--when-full",
      cluster.evicts ? "evict" : "refuse",
      "--primaries-on",
      number(cluster.primaries_on)};
  // The coordinator warns if a given flag differs from the stored cluster.
  if (cluster.key_tags != control::kDefaultKeyTags) {
    arguments.emplace_back("--key-tags=false");
  }
  if (cluster.first_version != 0) {
    arguments.insert(arguments.end(),
                     {"--first-version", number(cluster.first_version)});
  }
  if (cluster.replace_after_us != 0) {
    arguments.insert(
        arguments.end(),
        {"--replace-after", absl::StrCat(cluster.replace_after_us, "us")});
  }
  if (cluster.balances_load) {
    arguments.insert(arguments.end(), {"--balance", "load"});
  }
  if (cluster.reads != ReadPolicy::kAuto) {
    arguments.insert(arguments.end(),
                     {"--reads", ReadPolicyName(cluster.reads)});
  }
  if (cluster.syncs_majority) {
    arguments.insert(arguments.end(), {"--syncs", "majority"});
  }
  if (cluster.waits_for_lease) {
    arguments.insert(arguments.end(), {"--failover", "lease"});
  }
  return arguments;
}

}  // namespace whale::tools
