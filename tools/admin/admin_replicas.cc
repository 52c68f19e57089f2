// whale admin set-replicas: lengthens or shortens the chains of all shards.
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "control/core/state/options.h"
#include "control/rpc/cluster_client.h"
#include "tools/admin/admin_common.h"
#include "tools/admin/forecast.h"
#include "tools/base/output.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

struct ReplicasFlags {
  AdminFlags common;
  ForecastFlags forecast;
  std::string replicas;
  proto::SetReplicasRequest request;  // with the servers of --drop
};

absl::Status AddDropped(std::string_view text,
                        proto::SetReplicasRequest* request) {
  for (const std::string& part : ParseList(text)) {
    WHALE_ASSIGN_OR_RETURN(const uint64_t id,
                           ParseCount(part, 1, control::kMaxServers));
    request->add_drop(static_cast<uint32_t>(id));
  }
  if (!request->drop().empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the list is empty; to let the coordinator choose, leave the flag out");
}

int RunSetReplicas(const ReplicasFlags& flags) {
  const auto replicas = ParseCount(flags.replicas, 1, control::kMaxReplicas);
  if (!replicas.ok()) {
    return PrintError(absl::InvalidArgumentError(
        absl::StrCat("N: ", replicas.status().message())));
  }
  proto::CheckPlanRequest plan;
  *plan.mutable_set_replicas() = flags.request;
  plan.mutable_set_replicas()->set_replicas(static_cast<uint32_t>(*replicas));
  const AdminFlags& common = flags.common;
  const auto client = OpenForChange(common);
  if (!client.ok()) return PrintError(client.status());
  WarnOfUnusedWaitFlags(common, flags.forecast.dry_run);
  WarnIfUnused(flags.forecast.json && !flags.forecast.dry_run, "json",
               "without --dry-run");

  proto::ForecastRequest forecast;
  *forecast.mutable_set_replicas() = plan.set_replicas();
  const absl::Status status =
      PrintForecast(forecast, flags.forecast, common.timeout, **client);
  if (!status.ok()) return PrintRefusal(status);
  if (flags.forecast.dry_run) return kExitOk;

  const auto reply = (*client)->Call<control::admin::SetReplicas>(
      plan.set_replicas(), common.timeout);
  return FinishRequest(reply, plan, common, **client);
}

}  // namespace

void RegisterSetReplicas(Program& program) {
  Command& command = program.Add(
      "admin set-replicas", "Changes the number of replicas of all shards",
      "Add the servers first. A higher number also raises --mirrors and "
      "--min-replicas where they have their defaults. A lower one never "
      "changes the policy, and drops a replica only while those that stay are "
      "complete. Afterwards, give the coordinators the new --replicas.");
  auto flags = std::make_shared<ReplicasFlags>();
  Options& options = command.options;
  AddAdminFlags(&options, &flags->common);
  AddWaitFlags(&options, &flags->common);
  AddForecastFlags(&options, &flags->forecast);
  options.Add("drop", "A[,B..]", "",
              "servers or hosts that lose their replicas first; default: by "
              "zone and load",
              [request = &flags->request](std::string_view text) {
                return AddDropped(text, request);
              });
  options.JoinRepeated("drop");
  options.AddArgument("N", &flags->replicas, "replicas of each shard");
  command.run = [flags] { return RunSetReplicas(*flags); };
}

}  // namespace whale::tools
