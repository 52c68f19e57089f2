// whale admin declare-lost: gives up values that no member of a shard has, or
// all data of a shard whose pools are lost.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "common/status_macros.h"
#include "control/core/state/loss_mark.h"
#include "control/core/state/options.h"
#include "control/core/state/server_list.h"
#include "control/rpc/cluster_client.h"
#include "tools/admin/admin_common.h"
#include "tools/base/output.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

using Json = nlohmann::ordered_json;

constexpr absl::Duration kChangeTime = absl::Seconds(10);

struct LostFlags {
  std::vector<std::string> cluster = {"127.0.0.1:7400"};
  absl::Duration timeout = absl::Seconds(30);
  SecurityFlags security;
  uint64_t if_revision = 0;
  std::string shard;
  bool confirm = false;
  bool keep_previous = false;
  bool discard_remains = false;
  bool json = false;
};

// By LSN.
using Values = std::map<uint64_t, proto::MissingValue>;

constexpr char kWhyUncertain[] =
    "A previous value is uncertain if the members do not all have it, or it "
    "was declared lost. Bring "
    "back a pool with the missing value, write or delete the key, or use "
    "--confirm without --keep-previous";

bool HasAny(const Values& values, proto::MissingValue::Previous previous) {
  return std::ranges::any_of(values, [previous](const auto& value) {
    return value.second.previous() == previous;
  });
}

const char* PreviousName(const proto::MissingValue& value) {
  if (value.previous() == proto::MissingValue::UNCERTAIN) return "uncertain";
  if (value.previous() == proto::MissingValue::OF_VOLUME) return "volume";
  return value.previous_version() == 0 ? "absent" : "value";
}

absl::Status CheckShard(const proto::ClusterStatus& status, uint32_t shard) {
  const int shards = status.map().shards_size();
  if (shard < static_cast<uint32_t>(shards)) return absl::OkStatus();
  return absl::NotFoundError(
      absl::StrCat("there is no shard ", shard, "; the cluster has ", shards));
}

// Only a shard that serves knows that nothing is missing. A change of its
// configuration is waited for.
absl::StatusOr<proto::ShardMissing> MissingOf(control::ClusterClient& client,
                                              uint32_t shard,
                                              absl::Duration timeout) {
  const absl::Time until = absl::Now() + std::min(timeout, kChangeTime);
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const proto::ClusterStatus status,
                           client.GetStatus(timeout));
    WHALE_RETURN_IF_ERROR(CheckShard(status, shard));
    proto::ShardMissing missing;
    for (const proto::ShardMissing& one : status.missing()) {
      if (one.shard() == shard) missing = one;
    }
    const auto& entry = status.map().shards(static_cast<int>(shard));
    if (entry.active() || missing.values() != 0) return missing;
    if (absl::Now() > until) {
      return absl::FailedPreconditionError(
          absl::StrCat("shard ", shard, " does not serve: ", entry.why_not(),
                       "; what is missing is known once it does"));
    }
    absl::SleepFor(absl::Milliseconds(50));
  }
}

// Until nothing is missing any more; `given_up` has what was given up.
absl::Status GiveUp(control::ClusterClient& client, uint32_t shard,
                    absl::Duration timeout, Values* given_up) {
  const absl::Time until = absl::Now() + timeout;
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const proto::ShardMissing missing,
                           MissingOf(client, shard, timeout));
    if (missing.values() == 0) return absl::OkStatus();
    proto::DeclareLostRequest request;
    request.set_shard(shard);
    for (const proto::MissingValue& value : missing.first()) {
      if (!given_up->emplace(value.lsn(), value).second) continue;
      request.add_lsns(value.lsn());
    }
    if (!request.lsns().empty()) {
      WHALE_RETURN_IF_ERROR(
          client.Call<control::admin::DeclareLost>(request, timeout).status());
    } else if (absl::Now() > until) {
      return absl::DeadlineExceededError(
          absl::StrCat("the values are given up, but the shard still lists ",
                       missing.values(),
                       " as missing; whale status says whether it "
                       "serves"));
    }
    absl::SleepFor(absl::Milliseconds(50));
  }
}

// As GiveUp. A value is uncertain until all members have reported it, and again
// in each change, so the request is repeated. `reverted` is set on errors, too.
absl::Status KeepPrevious(control::ClusterClient& client, uint32_t shard,
                          absl::Duration timeout, Values* reverted) {
  const absl::Time until = absl::Now() + timeout;
  Values asked;
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const proto::ShardMissing missing,
                           MissingOf(client, shard, timeout));
    *reverted = asked;
    if (missing.values() == 0) return absl::OkStatus();
    proto::DeclareLostRequest request;
    request.set_shard(shard);
    for (const proto::MissingValue& value : missing.first()) {
      reverted->erase(value.lsn());
      if (value.previous() == proto::MissingValue::UNCERTAIN) continue;
      asked.emplace(value.lsn(), value);
      request.add_reverted_lsns(value.lsn());
    }
    const bool is_any_certain = !request.reverted_lsns().empty();
    if (absl::Now() > until) {
      return absl::FailedPreconditionError(absl::StrCat(
          missing.values(), " values of shard ", shard,
          " stay missing; the command lists them without --confirm. ",
          is_any_certain ? "whale status says whether the shard takes writes"
                         : kWhyUncertain));
    }
    const absl::Status status =
        is_any_certain
            ? client.Call<control::admin::DeclareLost>(request, timeout)
                  .status()
            : absl::OkStatus();
    // That one is the reply during a change.
    if (!absl::IsFailedPrecondition(status)) WHALE_RETURN_IF_ERROR(status);
    absl::SleepFor(absl::Milliseconds(200));
  }
}

void WarnOfVolumes(const Values& values) {
  if (!HasAny(values, proto::MissingValue::OF_VOLUME)) return;
  Print(
      absl::StrCat("A volume's write may be among them, so --keep-previous "
                   "counts as a loss. ",
                   control::kVolumesAfterLoss, "\n"));
}

void PrintValues(const LostFlags& flags, uint32_t shard, const Values& values,
                 const proto::ShardMissing& missing) {
  if (flags.json) {
    Json json = {{"shard", shard},
                 {"values", flags.confirm ? values.size() : missing.values()},
                 {"given_up", flags.confirm},
                 {"may_be_at", missing.may_be_at()},
                 {"list", Json::array()}};
    for (const auto& [lsn, value] : values) {
      json["list"].push_back(
          {{"lsn", lsn},
           {"key_hash", absl::StrFormat("%016x", value.key_hash())},
           {"record_bytes", value.record_bytes()},
           {"previous", PreviousName(value)}});
    }
    Print(json.dump() + "\n");
    return;
  }
  if (values.empty()) {
    Print(absl::StrCat("shard ", shard, " lacks no values\n"));
    return;
  }
  Print(absl::StrCat("LSN\tKEY HASH\tRECORD BYTES",
                     flags.keep_previous ? "\tPREVIOUS\n" : "\n"));
  for (const auto& [lsn, value] : values) {
    Print(absl::StrFormat("%d\t%016x\t%d", lsn, value.key_hash(),
                          value.record_bytes()));
    Print(flags.keep_previous ? absl::StrCat("\t", PreviousName(value), "\n")
                              : "\n");
  }
  if (flags.confirm && flags.keep_previous) {
    Print(
        absl::StrCat(values.size(), " values of shard ", shard,
                     " are given up: their keys have their previous values\n"));
    WarnOfVolumes(values);
    return;
  }
  if (flags.confirm) {
    Print(absl::StrCat(values.size(), " values of shard ", shard,
                       " are given up: their keys answer \"data loss\" until "
                       "they are written again\n"));
    return;
  }
  const std::string holders =
      missing.may_be_at().empty()
          ? "former members"
          : absl::StrCat("servers ", absl::StrJoin(missing.may_be_at(), ", "));
  Print(absl::StrCat("shard ", shard, " lacks ", missing.values(),
                     " values, which may be in the pools of ", holders,
                     ". Nothing was changed: bring those back, or give the "
                     "values up for good with --confirm\n"));
  Print(
      "--confirm alone: their keys answer \"data loss\"\n"
      "--keep-previous --confirm: their keys get their previous values back. "
      "Use it after a power loss, which tears writes that were not "
      "acknowledged. If more replicas were faulty than the shard has mirrors, "
      "it may undo acknowledged writes, and readers get no error\n");
  WarnOfVolumes(values);
  if (HasAny(values, proto::MissingValue::UNCERTAIN)) {
    Print(absl::StrCat("--keep-previous would leave some of them missing. ",
                       kWhyUncertain, "\n"));
  }
}

absl::Status DeclareValuesLost(const LostFlags& flags,
                               control::ClusterClient& client, uint32_t shard) {
  WHALE_ASSIGN_OR_RETURN(const proto::ShardMissing missing,
                         MissingOf(client, shard, flags.timeout));
  Values values;
  if (flags.confirm && flags.keep_previous) {
    const absl::Status status =
        KeepPrevious(client, shard, flags.timeout, &values);
    if (status.ok() || !values.empty())
      PrintValues(flags, shard, values, missing);
    return status;
  }
  if (flags.confirm) {
    WHALE_RETURN_IF_ERROR(GiveUp(client, shard, flags.timeout, &values));
  } else {
    for (const proto::MissingValue& value : missing.first()) {
      values.emplace(value.lsn(), value);
    }
  }
  PrintValues(flags, shard, values, missing);
  return absl::OkStatus();
}

absl::Status DeclareShardLost(const LostFlags& flags,
                              control::ClusterClient& client, uint32_t shard) {
  std::string text = absl::StrCat(
      "shard ", shard,
      " would lose all its data. Nothing was changed: bring its pools back, or "
      "give the data up for good with --confirm");
  if (flags.confirm) {
    proto::DeclareLostRequest request;
    request.set_shard(shard);
    request.set_whole_shard(true);
    request.set_discard_remains(flags.discard_remains);
    request.set_spare_complete(flags.shard == "all");
    WHALE_ASSIGN_OR_RETURN(
        const proto::AdminReply reply,
        client.Call<control::admin::DeclareLost>(request, flags.timeout));
    text = reply.message();
  }
  if (flags.json) {
    text = Json{
        {"shard", shard},
        {"values", 0},
        {"given_up", flags.confirm},
        {"may_be_at", Json::array()},
        {"list", Json::array()},
        {"whole_shard",
         true}}.dump();
  }
  Print(text + "\n");
  return absl::OkStatus();
}

// "all" stands for the shards that the other flags apply to.
absl::StatusOr<std::vector<uint32_t>> ShardsOf(
    const LostFlags& flags, const proto::ClusterStatus& status) {
  std::vector<uint32_t> shards;
  for (const proto::ShardEntry& entry : status.map().shards()) {
    if (control::Contains(status.without_pools(), entry.shard()) ||
        (flags.discard_remains &&
         control::Contains(status.without_complete_pool(), entry.shard()))) {
      shards.push_back(entry.shard());
    }
  }
  if (!shards.empty()) return shards;
  return absl::FailedPreconditionError(
      "no shard has lost all its pools; to give up single values, name their "
      "shard");
}

absl::Status DeclareLost(const LostFlags& flags) {
  std::vector<uint32_t> shards;
  if (flags.shard != "all") {
    WHALE_ASSIGN_OR_RETURN(shards, ParseShards(flags.shard));
  }
  WHALE_ASSIGN_OR_RETURN(const auto client, OpenForChange(flags));
  WHALE_ASSIGN_OR_RETURN(const proto::ClusterStatus status,
                         client->GetStatus(flags.timeout));
  if (shards.empty()) {
    WHALE_ASSIGN_OR_RETURN(shards, ShardsOf(flags, status));
  }
  for (const uint32_t shard : shards) {
    WHALE_RETURN_IF_ERROR(CheckShard(status, shard));
    if (flags.keep_previous &&
        (flags.discard_remains ||
         control::Contains(status.without_pools(), shard))) {
      return absl::FailedPreconditionError(
          absl::StrCat("--keep-previous is for single values, but shard ",
                       shard, " would lose all its data. Nothing was changed"));
    }
  }
  bool has_emptied = false;
  for (const uint32_t shard : shards) {
    const bool is_whole_shard =
        flags.discard_remains ||
        control::Contains(status.without_pools(), shard);
    WHALE_RETURN_IF_ERROR(is_whole_shard
                              ? DeclareShardLost(flags, *client, shard)
                              : DeclareValuesLost(flags, *client, shard));
    has_emptied |= is_whole_shard && flags.confirm;
  }
  if (has_emptied && !flags.json) {
    Print(
        "to get the keys and volumes back from the backups in DIR, run: whale "
        "restore DIR --lost\n");
  }
  return absl::OkStatus();
}

int RunDeclareLost(const LostFlags& flags) {
  const absl::Status status = DeclareLost(flags);
  return status.ok() ? kExitOk : PrintRefusal(status);
}

}  // namespace

void RegisterDeclareLost(Program& program) {
  Command& command = program.Add(
      "admin declare-lost", "Declares values lost that no server has",
      "Lists the committed values that no member of the shard has. With "
      "--confirm their keys reply \"data loss\" from then on, until they are "
      "written again, even\nif a server that has them comes back. "
      "If all replicas of the shard came back with empty pools, --confirm "
      "declares all its data lost, and the shard serves again, empty. whale "
      "restore --lost refills it from a backup.");
  auto flags = std::make_shared<LostFlags>();
  Options& options = command.options;
  AddCoordinatorsFlag(&options, &flags->cluster);
  options.AddDuration("timeout", &flags->timeout,
                      "time to wait for each reply");
  AddSecurityFlags(&options, &flags->security);
  AddIfRevision(&options, &flags->if_revision);
  options.AddFlag("confirm", &flags->confirm, "declare them lost, permanently");
  options.AddFlag("keep-previous", &flags->keep_previous,
                  "give the keys their previous values instead, even if that "
                  "undoes acknowledged writes");
  options.AddFlag("discard-remains", &flags->discard_remains,
                  "discard all data of a shard that cannot continue, even if "
                  "corrupt or absent pools still have some");
  options.AddFlag("json", &flags->json, "print JSON");
  options.AddArgument("SHARD", &flags->shard,
                      "numbers, separated by commas; or all: every shard that "
                      "has lost all its pools, and with --discard-remains also "
                      "those that are complete at no running server");
  command.run = [flags] { return RunDeclareLost(*flags); };
}

}  // namespace whale::tools
