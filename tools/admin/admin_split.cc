// whale admin split: gives a running cluster more shards.
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "common/status_macros.h"
#include "control/rpc/cluster_client.h"
#include "daemon/status/status_json.h"
#include "tools/admin/admin_common.h"
#include "tools/admin/forecast.h"
#include "tools/base/output.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

struct SplitFlags : AdminFlags {
  uint32_t shards = 0;
  bool cancel = false;
  bool end_old_clients = false;
  bool end_atomicity = false;
  bool json = false;
  bool dry_run = false;
};

std::string SplitProgressJson(const proto::ClusterStatus& status,
                              const proto::PlanProgress& progress) {
  const auto all = nlohmann::ordered_json::parse(daemon::StatusJson(status));
  return nlohmann::ordered_json{{"shards", status.map().shards_size()},
                                {"split", all.at("split")},
                                {"moves", status.moves_size()},
                                {"done", progress.state() == proto::PLAN_DONE}}
      .dump();
}

void WarnOfUnusedSplitFlags(const SplitFlags& flags) {
  WarnOfUnusedWaitFlags(flags, flags.dry_run);
  const bool splits = !flags.cancel && !flags.dry_run;
  const std::string when = flags.cancel ? "with --cancel" : "with --dry-run";
  WarnIfUnused(flags.end_old_clients && !splits, "end-old-clients", when);
  WarnIfUnused(flags.end_atomicity && !splits, "end-atomicity", when);
}

absl::Status SplitShards(const SplitFlags& flags) {
  if (flags.cancel == (flags.shards != 0)) {
    return absl::InvalidArgumentError("give either --shards N or --cancel");
  }
  WHALE_ASSIGN_OR_RETURN(const auto client, OpenForChange(flags));
  if (flags.cancel && flags.dry_run) {
    return absl::InvalidArgumentError(
        "--dry-run is for --shards N; nothing was canceled");
  }
  WarnOfUnusedSplitFlags(flags);
  if (!flags.cancel && (flags.dry_run || !flags.json)) {
    proto::ForecastRequest forecast;
    forecast.set_split_shards(flags.shards);
    WHALE_RETURN_IF_ERROR(
        PrintForecast(forecast, {.dry_run = flags.dry_run, .json = flags.json},
                      flags.timeout, *client));
    if (flags.dry_run) return absl::OkStatus();
  }
  proto::CheckPlanRequest plan;
  proto::SplitRequest& request = *plan.mutable_split();
  request.set_shards(flags.shards);
  request.set_cancel(flags.cancel);
  request.set_end_old_clients(flags.end_old_clients && !flags.cancel);
  request.set_end_atomicity(flags.end_atomicity && !flags.cancel);
  const auto reply =
      client->Call<control::admin::Split>(request, flags.timeout);
  WHALE_RETURN_IF_ERROR(reply.status());
  PrintWarnings(*reply);
  Print((flags.json ? nlohmann::json{{"message", reply->message()}}.dump()
                    : reply->message()) +
        "\n");
  if (!flags.wait) return absl::OkStatus();
  return WaitForPlan(plan, flags, *client,
                     flags.json ? &SplitProgressJson : &ProgressLine);
}

}  // namespace

void RegisterSplit(Program& program) {
  Command& command = program.Add(
      "admin split", "Gives the cluster more shards, while it serves",
      "Halves the widest shard, one at a time, until there are --shards. Keys "
      "keep their versions. A split adds no space by itself: it lets more "
      "servers share the data, so add servers first. Shards are never merged. "
      "The coordinator continues the split if this command ends.");
  auto flags = std::make_shared<SplitFlags>();
  Options& options = command.options;
  AddAdminFlags(&options, flags.get());
  options.AddCount("shards", &flags->shards,
                   "shards that the cluster is to have, at most 256");
  options.OnlyFromOwnSettings({"shards"});
  options.AddFlag("cancel", &flags->cancel,
                  "stop splitting; a shard that is past its copy is finished");
  options.AddFlag(
      "end-old-clients", &flags->end_old_clients,
      "also refuse clients that do not speak the cluster's version");
  options.AddFlag("end-atomicity", &flags->end_atomicity,
                  "accept that after the first split, atomic commands need "
                  "keys of one group, and Redis pipelines are slower");
  options.AddFlag("dry-run", &flags->dry_run,
                  "only say what the capacity would be; change nothing");
  AddWaitFlags(&options, flags.get());
  options.AddFlag("json", &flags->json, "print JSON, one object a line");
  command.run = [flags] {
    const absl::Status status = SplitShards(*flags);
    return status.ok() ? kExitOk : PrintRefusal(status);
  };
}

}  // namespace whale::tools
