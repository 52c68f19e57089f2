// whale admin: operators' requests to the coordinator.
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "control/rpc/cluster_client.h"
#include "tools/admin/admin_common.h"
#include "tools/admin/forecast.h"
#include "tools/base/output.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

using PlanRequest = proto::CheckPlanRequest;

// A command that moves replicas or primaries. Its arguments are all numbers.
struct Simple {
  const char* words;
  const char* summary;
  std::vector<const char*> arguments;
  PlanRequest::RequestCase kind;
  // Names the first argument in a forecast; null: the command has none.
  void (proto::ForecastRequest::*forecast)(uint32_t) = nullptr;
};

struct SimpleFlags {
  AdminFlags common;
  uint64_t if_epoch = 0;
  ForecastFlags forecast;
  std::vector<std::string> arguments;  // numbers, in order
};

const std::vector<Simple>& SimpleCommands() {
  static const auto& commands = *new std::vector<Simple>{
      {"add-server",
       "Lets a server join the cluster",
       {"SERVER"},
       PlanRequest::kAddServer,
       &proto::ForecastRequest::set_add_server},
      {"remove-server",
       "Takes a server out of the cluster",
       {"SERVER"},
       PlanRequest::kRemoveServer,
       &proto::ForecastRequest::set_remove_server},
      {"drain",
       "Moves everything off a server",
       {"SERVER"},
       PlanRequest::kDrain,
       &proto::ForecastRequest::set_drain},
      {"replace-server",
       "Puts another server in a server's place",
       {"SERVER", "BY"},
       PlanRequest::kReplaceServer},
      {"move-shard",
       "Moves a shard's replica to another server",
       {"SHARD", "FROM", "TO"},
       PlanRequest::kMoveShard},
      {"balance",
       "Spreads all replicas over zones and servers",
       {},
       PlanRequest::kBalance},
      {"start-maintenance",
       "Moves all primaries off a server, which keeps its replicas",
       {"SERVER"},
       PlanRequest::kStartMaintenance},
      {"end-maintenance",
       "Lets a server have primaries again",
       {"SERVER"},
       PlanRequest::kEndMaintenance},
      {"cancel",
       "Lets the replicas that are moving stay where they were",
       {},
       PlanRequest::kCancelPlan},
  };
  return commands;
}

// Makes the request in `plan`, and sends it.
absl::StatusOr<proto::AdminReply> SendSimple(
    const Simple& simple, const std::vector<uint32_t>& numbers,
    const SimpleFlags& flags, control::ClusterClient& client,
    PlanRequest* plan) {
  const absl::Duration timeout = flags.common.timeout;
  switch (simple.kind) {
    case PlanRequest::kAddServer:
      plan->mutable_add_server()->set_server_id(numbers[0]);
      return client.Call<control::admin::AddServer>(plan->add_server(),
                                                    timeout);
    case PlanRequest::kRemoveServer:
      plan->mutable_remove_server()->set_server_id(numbers[0]);
      return client.Call<control::admin::RemoveServer>(plan->remove_server(),
                                                       timeout);
    case PlanRequest::kDrain:
      plan->mutable_drain()->set_server_id(numbers[0]);
      return client.Call<control::admin::Drain>(plan->drain(), timeout);
    case PlanRequest::kReplaceServer:
      plan->mutable_replace_server()->set_server_id(numbers[0]);
      plan->mutable_replace_server()->set_by_server_id(numbers[1]);
      return client.Call<control::admin::ReplaceServer>(plan->replace_server(),
                                                        timeout);
    case PlanRequest::kMoveShard:
      plan->mutable_move_shard()->set_shard(numbers[0]);
      plan->mutable_move_shard()->set_from_server_id(numbers[1]);
      plan->mutable_move_shard()->set_to_server_id(numbers[2]);
      plan->mutable_move_shard()->set_if_epoch(flags.if_epoch);
      return client.Call<control::admin::MoveShard>(plan->move_shard(),
                                                    timeout);
    case PlanRequest::kStartMaintenance:
      plan->mutable_start_maintenance()->set_server_id(numbers[0]);
      return client.Call<control::admin::StartMaintenance>(
          plan->start_maintenance(), timeout);
    case PlanRequest::kEndMaintenance:
      plan->mutable_end_maintenance()->set_server_id(numbers[0]);
      return client.Call<control::admin::EndMaintenance>(
          plan->end_maintenance(), timeout);
    case PlanRequest::kCancelPlan:
      return client.Call<control::admin::CancelPlan>(
          *plan->mutable_cancel_plan(), timeout);
    default:
      return client.Call<control::admin::Balance>(*plan->mutable_balance(),
                                                  timeout);
  }
}

int RunSimple(const Simple& simple, const SimpleFlags& flags) {
  std::vector<uint32_t> numbers;
  for (size_t i = 0; i < simple.arguments.size(); ++i) {
    const auto number = ParseCount(flags.arguments[i], 0, UINT32_MAX);
    if (!number.ok()) {
      return PrintError(absl::InvalidArgumentError(
          absl::StrCat(simple.arguments[i], ": ", number.status().message())));
    }
    numbers.push_back(static_cast<uint32_t>(*number));
  }
  const AdminFlags& common = flags.common;
  const auto client = OpenForChange(common);
  if (!client.ok()) return PrintError(client.status());
  WarnOfUnusedWaitFlags(common, flags.forecast.dry_run);
  WarnIfUnused(flags.forecast.json && !flags.forecast.dry_run, "json",
               "without --dry-run");
  WarnIfUnused(flags.forecast.dry_run && common.if_revision != 0, "if-revision",
               "with --dry-run");
  if (simple.forecast != nullptr) {
    proto::ForecastRequest request;
    (request.*simple.forecast)(numbers[0]);
    const absl::Status status =
        PrintForecast(request, flags.forecast, common.timeout, **client);
    if (!status.ok()) return PrintRefusal(status);
    if (flags.forecast.dry_run) return kExitOk;
  }
  PlanRequest plan;
  const auto reply = SendSimple(simple, numbers, flags, **client, &plan);
  const int code = FinishRequest(reply, plan, common, **client);
  if (code == kExitOk && common.wait &&
      (plan.has_remove_server() || plan.has_replace_server())) {
    PrintNote(
        "to retire the removed server's host under systemd, run there: "
        "systemctl disable --now whale-server");
  }
  return code;
}

void RegisterSimple(Program& program, const Simple& simple) {
  Command& command =
      program.Add(absl::StrCat("admin ", simple.words), simple.summary);
  auto flags = std::make_shared<SimpleFlags>();
  AddAdminFlags(&command.options, &flags->common);
  AddWaitFlags(&command.options, &flags->common);
  if (simple.kind == PlanRequest::kMoveShard) {
    AddIfEpoch(&command.options, &flags->if_epoch);
  }
  if (simple.forecast != nullptr) {
    AddForecastFlags(&command.options, &flags->forecast);
  }
  flags->arguments.resize(simple.arguments.size());
  for (size_t i = 0; i < simple.arguments.size(); ++i) {
    command.options.AddArgument(simple.arguments[i], &flags->arguments[i],
                                "number");
  }
  command.run = [flags, &simple] { return RunSimple(simple, *flags); };
}

// For a request without arguments.
template <typename Method>
void RunBy(Command& command) {
  auto flags = std::make_shared<AdminFlags>();
  AddAdminFlags(&command.options, flags.get());
  command.run = [flags] {
    const auto client = OpenForChange(*flags);
    if (!client.ok()) return PrintError(client.status());
    return FinishRequest((*client)->Call<Method>({}, flags->timeout), {},
                         *flags, **client);
  };
}

void RegisterRotateKey(Program& program) {
  Command& command = program.Add(
      "admin rotate-key", "Makes a new key for the tickets of clients",
      "Coordinators do this regularly, see --key-life. Clients fetch new "
      "tickets automatically. Run it\ntwice to invalidate all tickets, for "
      "example after a token was stolen.");
  RunBy<control::admin::RotateKey>(command);
}

void RegisterDismissStrays(Program& program) {
  Command& command = program.Add(
      "admin dismiss-strays", "Ends the warning of another cluster's servers",
      "Run it once you know that this cluster has your keys. Those servers "
      "stay refused, and no data changes.");
  RunBy<control::admin::DismissStrays>(command);
}

void RegisterRaiseVersion(Program& program) {
  Command& command = program.Add(
      "admin raise-version",
      "Ends an upgrade: the cluster uses the formats of the new release",
      "Run it once all servers and coordinators have the new release. From "
      "then "
      "on, the release\nbefore cannot take part any more. Its clients are "
      "still served.");
  auto flags = std::make_shared<AdminFlags>();
  auto end_old_clients = std::make_shared<bool>(false);
  AddAdminFlags(&command.options, flags.get());
  command.options.AddFlag("end-old-clients", end_old_clients.get(),
                          "refuse clients that do not speak the new version, "
                          "until the command runs without this flag");
  command.run = [flags, end_old_clients] {
    const auto client = OpenForChange(*flags);
    if (!client.ok()) return PrintError(client.status());
    proto::RaiseVersionRequest request;
    request.set_end_old_clients(*end_old_clients);
    return FinishRequest(
        (*client)->Call<control::admin::RaiseVersion>(request, flags->timeout),
        {}, *flags, **client);
  };
}

}  // namespace

void RegisterAdmin(Program& program) {
  program.Group("admin", "Changes a running cluster");
  for (const Simple& simple : SimpleCommands()) RegisterSimple(program, simple);
  RegisterSetChain(program);
  RegisterSetReplicas(program);
  RegisterSplit(program);
  RegisterSetPolicy(program);
  RegisterRotateKey(program);
  RegisterRaiseVersion(program);
  RegisterDeclareLost(program);
  RegisterRecover(program);
  RegisterSaveStore(program);
  RegisterRestoreStore(program);
  RegisterChooseBranch(program);
  RegisterDismissStrays(program);
}

}  // namespace whale::tools
