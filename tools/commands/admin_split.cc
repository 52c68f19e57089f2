// whale admin split: gives a running cluster more shards.
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/status_macros.h"
#include "control/rpc/cluster_client.h"
#include "daemon/status_json.h"
#include "tools/commands/forecast.h"
#include "tools/commands/moves_text.h"
#include "tools/options/cluster_flags.h"
#include "tools/output.h"
#include "tools/program.h"

namespace whale::tools {
namespace {

struct SplitFlags {
  std::vector<std::string> cluster = {"127.0.0.1:7400"};
  absl::Duration timeout = absl::Seconds(30);
  absl::Duration interval = absl::Seconds(1);
  SecurityFlags security;
  uint32_t shards = 0;
  bool cancel = false;
  bool end_old_clients = false;
  bool end_atomicity = false;
  bool wait = false;
  bool json = false;
  bool dry_run = false;
};

std::string SplitProgress(const SplitFlags& flags,
                          const proto::ClusterStatus& status) {
  if (!flags.json) {
    return status.has_split() ? SplitLine(status.split()) : MovesLine(status);
  }
  const auto all = nlohmann::ordered_json::parse(daemon::StatusJson(status));
  return nlohmann::ordered_json{{"shards", status.map().shards_size()},
                                {"split", all.at("split")},
                                {"moves", status.moves_size()}}
      .dump();
}

// Replicas are balanced after the last split, which is waited for, too.
absl::Status WaitForSplit(const SplitFlags& flags,
                          control::ClusterClient& client) {
  std::string said;
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const proto::ClusterStatus status,
                           client.GetStatus(flags.timeout));
    // A coordinator that has just begun to lead knows no shards yet.
    const auto shards = static_cast<uint32_t>(status.map().shards_size());
    if (shards != 0 && !status.has_split() && shards < flags.shards) {
      return absl::AbortedError(absl::StrCat(
          "the split was canceled at ", shards, " shards; ask for it again"));
    }
    std::string line = shards == 0 ? said : SplitProgress(flags, status);
    if (line != said) {
      Print(line + "\n");
      WHALE_RETURN_IF_ERROR(FlushOutput());
      said = std::move(line);
    }
    if (shards != 0 && !status.has_split() && MovesDone(status)) {
      return absl::OkStatus();
    }
    absl::SleepFor(flags.interval);
  }
}

absl::Status SplitShards(const SplitFlags& flags) {
  if (flags.cancel == (flags.shards != 0)) {
    return absl::InvalidArgumentError("give either --shards N or --cancel");
  }
  WHALE_ASSIGN_OR_RETURN(const auto client,
                         OpenCoordinators(flags.cluster, flags.security));
  if (flags.cancel && flags.dry_run) {
    return absl::InvalidArgumentError(
        "--dry-run is for --shards N; nothing was canceled");
  }
  if (!flags.cancel && (flags.dry_run || !flags.json)) {
    proto::ForecastRequest forecast;
    forecast.set_split_shards(flags.shards);
    WHALE_RETURN_IF_ERROR(
        PrintForecast(forecast, {.dry_run = flags.dry_run, .json = flags.json},
                      flags.timeout, *client));
    if (flags.dry_run) return absl::OkStatus();
  }
  proto::SplitRequest request;
  request.set_shards(flags.shards);
  request.set_cancel(flags.cancel);
  request.set_end_old_clients(flags.end_old_clients);
  request.set_end_atomicity(flags.end_atomicity);
  const auto reply = client->Split(request, flags.timeout);
  if (absl::IsUnimplemented(reply.status())) {
    return absl::UnimplementedError(
        "the coordinator's release cannot split shards: upgrade the cluster, "
        "and run `whale admin raise-version`");
  }
  WHALE_RETURN_IF_ERROR(reply.status());
  Print((flags.json ? nlohmann::json{{"message", reply->message()}}.dump()
                    : reply->message()) +
        "\n");
  return flags.wait ? WaitForSplit(flags, *client) : absl::OkStatus();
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
  AddCoordinatorsFlag(&options, &flags->cluster);
  options.AddDuration("timeout", &flags->timeout,
                      "time to wait for each reply");
  AddSecurityFlags(&options, &flags->security);
  options.AddCount("shards", &flags->shards,
                   "shards that the cluster is to have, at most 256");
  options.AddFlag("cancel", &flags->cancel,
                  "stop splitting; a shard that is past its copy is finished");
  options.AddFlag("end-old-clients", &flags->end_old_clients,
                  "accept that clients below version 12 are refused for good");
  options.AddFlag("end-atomicity", &flags->end_atomicity,
                  "accept that a cluster of one shard without key tags loses "
                  "atomic commands on several keys");
  options.AddFlag("dry-run", &flags->dry_run,
                  "only say what the capacity would be; change nothing");
  options.AddFlag("wait", &flags->wait,
                  "show the progress until the split is done");
  options.AddDuration("interval", &flags->interval,
                      "time between two polls of --wait");
  options.AddFlag("json", &flags->json, "print JSON, one object a line");
  command.run = [flags] {
    const absl::Status status = SplitShards(*flags);
    return status.ok() ? kExitOk : PrintError(WithCure(status));
  };
}

}  // namespace whale::tools
