// whale admin recover: rebuilds the configuration store from the servers'
// pools.
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "control/core/state/loss_mark.h"
#include "control/core/view/refusals.h"
#include "control/rpc/cluster_client.h"
#include "tools/admin/admin_common.h"
#include "tools/base/output.h"
#include "tools/base/table.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

struct RecoverFlags {
  std::vector<std::string> cluster = {"127.0.0.1:7400"};
  absl::Duration timeout = absl::Seconds(30);
  SecurityFlags security;
  bool confirm = false;
  bool accept_loss = false;
  bool json = false;
};

std::string RecoveryJson(const proto::RecoverReply& reply) {
  nlohmann::ordered_json json = {
      {"stored", reply.stored()},
      {"cluster", control::UuidText(reply.cluster_uuid())},
      {"servers", reply.servers()},
      {"risks",
       std::vector<std::string>(reply.risks().begin(), reply.risks().end())},
      {"lossy_shards", reply.lossy_shards()},
      {"replicas", reply.replicas()},
      {"assumptions", std::vector<std::string>(reply.assumptions().begin(),
                                               reply.assumptions().end())},
      {"shards", nlohmann::ordered_json::array()}};
  for (const proto::ShardEntry& shard : reply.shards()) {
    json["shards"].push_back({{"shard", shard.shard()},
                              {"epoch", shard.epoch()},
                              {"members", shard.members()},
                              {"placed", shard.placed()},
                              {"why_not", shard.why_not()}});
  }
  return json.dump() + "\n";
}

std::string RecoveryText(const proto::RecoverReply& reply) {
  Table table(
      {"SHARD", "EPOCH", "LOGS FROM", "PLACED ON", "MIRRORS", "MIN REPLICAS"});
  for (const proto::ShardEntry& shard : reply.shards()) {
    table.Add({absl::StrCat(shard.shard()), absl::StrCat(shard.epoch()),
               absl::StrJoin(shard.members(), ","),
               absl::StrJoin(shard.placed(), ","),
               absl::StrCat(shard.policy().mirrors()),
               absl::StrCat(shard.policy().min_replicas())});
  }
  std::string text = absl::StrCat(
      "cluster ", control::UuidText(reply.cluster_uuid()),
      ", from the pools of servers ", absl::StrJoin(reply.servers(), ", "),
      "\n\n", table.Text(), "\n");
  for (const std::string& assumption : reply.assumptions()) {
    absl::StrAppend(&text, "assumed: ", assumption, "\n");
  }
  for (const std::string& risk : reply.risks()) {
    absl::StrAppend(&text, "writes may be lost: ", risk, "\n");
  }
  for (const proto::ShardEntry& shard : reply.shards()) {
    if (shard.why_not().empty()) continue;
    absl::StrAppend(&text, "shard ", shard.shard(), " ", shard.why_not(), "\n");
  }
  if (!reply.lossy_shards().empty()) {
    absl::StrAppend(&text, "too many pools of shard ",
                    absl::StrJoin(reply.lossy_shards(), ", "), " are missing. ",
                    control::kVolumesAfterLoss, ".\n");
  }
  if (reply.stored()) {
    return text +
           "The store is rebuilt. Eviction is off and no server is drained; "
           "check the policy in whale status.\n";
  }
  return absl::StrCat(
      text,
      "Nothing was changed. If these are all servers of the cluster, repeat "
      "with --confirm",
      reply.risks().empty() ? "" : " --accept-loss", ".\n");
}

absl::StatusOr<proto::RecoverReply> RecoverStore(const RecoverFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const auto client,
                         OpenCoordinators(flags.cluster, flags.security));
  proto::RecoverRequest request;
  request.set_confirm(flags.confirm);
  request.set_accept_loss(flags.accept_loss);
  while (true) {
    WHALE_ASSIGN_OR_RETURN(
        proto::RecoverReply reply,
        client->Call<control::admin::Recover>(request, flags.timeout));
    if (reply.stored() || !flags.confirm) return reply;
    const absl::Duration wait = absl::Microseconds(reply.wait_us());
    if (!flags.json) {
      Print(
          absl::StrCat("old leases end in ", HumanTime(reply.wait_us()), "\n"));
      WHALE_RETURN_IF_ERROR(FlushOutput());
    }
    absl::SleepFor(std::min(wait, absl::Seconds(10)));
  }
}

int RunRecover(const RecoverFlags& flags) {
  WarnIfUnused(flags.accept_loss && !flags.confirm, "accept-loss",
               "without --confirm");
  const absl::StatusOr<proto::RecoverReply> reply = RecoverStore(flags);
  if (!reply.ok()) return PrintRefusal(reply.status());
  Print(flags.json ? RecoveryJson(*reply) : RecoveryText(*reply));
  return kExitOk;
}

}  // namespace

void RegisterRecover(Program& program) {
  Command& command = program.Add(
      "admin recover", "Rebuilds a lost or old configuration store",
      "Start a coordinator with an empty or old store, and all servers with "
      "their pools. Without --confirm, the command only shows what it would "
      "store. What no running server remembers, such as the policy, comes from "
      "the old store or the coordinator's flags. The number of replicas "
      "comes from the pools, if they have stored it.");
  auto flags = std::make_shared<RecoverFlags>();
  Options& options = command.options;
  AddCoordinatorsFlag(&options, &flags->cluster);
  options.AddDuration("timeout", &flags->timeout,
                      "time to wait for each reply");
  AddSecurityFlags(&options, &flags->security);
  options.AddFlag("confirm", &flags->confirm, "write the store");
  options.AddFlag("accept-loss", &flags->accept_loss,
                  "continue without missing pools; writes that only they have "
                  "are lost");
  options.AddFlag("json", &flags->json, "print JSON");
  command.run = [flags] { return RunRecover(*flags); };
}

}  // namespace whale::tools
