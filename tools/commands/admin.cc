// whale admin: operators' requests to the coordinator.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "common/workers.h"
#include "control/core/policy.h"
#include "control/core/server_list.h"
#include "control/rpc/cluster_client.h"
#include "tools/commands/admin_common.h"
#include "tools/commands/forecast.h"
#include "tools/commands/moves_text.h"
#include "tools/commands/status_text.h"
#include "tools/options/formation_flags.h"
#include "tools/output.h"
#include "tools/program.h"

namespace whale::tools {

// -------------------------------------------------------------- admin_common.h

namespace {

// `id`: of a server, or of a host that runs several.
bool IsPlacedAnywhere(const proto::ClusterStatus& status, uint32_t id) {
  const bool is_host = id <= kMaxWorkerHosts && !status.reports().empty() &&
                       status.reports(0).workers() > 1;
  return std::ranges::any_of(status.map().shards(), [&](const auto& shard) {
    return std::ranges::any_of(shard.placed(), [&](uint32_t server) {
      return (is_host ? HostOfWorker(server) : server) == id;
    });
  });
}

bool StatusShowsUndone(const proto::CheckPlanRequest& plan,
                       const proto::ClusterStatus& status) {
  const auto& shards = status.map().shards();
  if (plan.has_move_shard()) {
    const proto::MoveShardRequest& move = plan.move_shard();
    return std::ranges::none_of(shards, [&](const auto& shard) {
      return shard.shard() == move.shard() &&
             control::Contains(shard.placed(), move.to_server_id());
    });
  }
  return IsPlacedAnywhere(status, plan.drain().server_id()) ||
         IsPlacedAnywhere(status, plan.remove_server().server_id()) ||
         IsPlacedAnywhere(status, plan.replace_server().server_id()) ||
         static_cast<uint32_t>(shards.size()) < plan.split().shards();
}

// For coordinators without CheckPlan.
proto::PlanProgress ProgressByStatus(const proto::CheckPlanRequest& plan,
                                     const proto::ClusterStatus& status) {
  proto::PlanProgress progress;
  progress.set_reason(WhyNotWhole(status));
  if (status.map().shards().empty() || status.has_split()) return progress;
  if (StatusShowsUndone(plan, status)) {
    progress.set_state(proto::PLAN_FAILED);
    progress.set_reason("the plan was canceled or undone; ask for it again");
  } else if (progress.reason().empty() && MovesDone(status)) {
    progress.set_state(proto::PLAN_DONE);
  }
  return progress;
}

}  // namespace

void AddAdminFlags(Options* options, AdminFlags* flags) {
  flags->options = options;
  AddCoordinatorsFlag(options, &flags->cluster);
  options->AddDuration("timeout", &flags->timeout,
                       "time to wait for each reply");
  AddSecurityFlags(options, &flags->security);
}

void AddWaitFlags(Options* options, AdminFlags* flags) {
  options->AddFlag("wait", &flags->wait,
                   "show the progress until the change is done; fail if it is "
                   "undone or cannot finish");
  options->AddDuration("interval", &flags->interval,
                       "time between two polls of --wait");
}

void AddIfEpoch(Options* options, uint64_t* if_epoch) {
  options->AddCount("if-epoch", if_epoch,
                    "change nothing unless all shards concerned are in this "
                    "epoch; 0: in any epoch");
}

void WarnIfUnused(bool is_unused, const std::string& flag,
                  const std::string& when) {
  if (!is_unused) return;
  PrintNote(absl::StrCat("whale: warning: --", flag, " has no effect ", when));
}

void WarnOfUnusedWaitFlags(const AdminFlags& flags, bool dry_run) {
  const bool has_interval = flags.options->Given("interval");
  WarnIfUnused(dry_run && flags.wait, "wait", "with --dry-run");
  WarnIfUnused(has_interval && (dry_run || !flags.wait), "interval",
               dry_run ? "with --dry-run" : "without --wait");
}

void PrintWarnings(const proto::AdminReply& reply) {
  for (const std::string& warning : reply.warnings()) {
    PrintNote("whale: warning: " + warning);
  }
}

std::string ProgressLine(const proto::ClusterStatus& status,
                         const proto::PlanProgress& progress) {
  if (progress.state() == proto::PLAN_DONE) return "done";
  if (status.has_split()) return SplitLine(status.split());
  if (status.moves().empty()) return "waits: " + progress.reason();
  return absl::StrCat(MovesLine(status), "; ", progress.reason());
}

absl::Status WaitForPlan(const proto::CheckPlanRequest& plan,
                         const AdminFlags& flags,
                         control::ClusterClient& client, ProgressText text) {
  std::string said;
  while (true) {
    auto progress = client.CheckPlan(plan, flags.timeout);
    const bool is_old = absl::IsUnimplemented(progress.status());
    if (!progress.ok() && !is_old) return progress.status();
    WHALE_ASSIGN_OR_RETURN(const proto::ClusterStatus status,
                           client.GetStatus(flags.timeout));
    if (is_old) progress = ProgressByStatus(plan, status);
    if (progress->state() == proto::PLAN_FAILED) {
      return absl::AbortedError(progress->reason());
    }
    std::string line = text(status, *progress);
    if (line != said) {
      Print(PrintableLine(line) + "\n");
      WHALE_RETURN_IF_ERROR(FlushOutput());
      said = std::move(line);
    }
    if (progress->state() == proto::PLAN_DONE) return absl::OkStatus();
    absl::SleepFor(flags.interval);
  }
}

int FinishRequest(const absl::StatusOr<proto::AdminReply>& reply,
                  const proto::CheckPlanRequest& plan, const AdminFlags& flags,
                  control::ClusterClient& client) {
  if (!reply.ok()) return PrintError(WithCure(reply.status()));
  PrintWarnings(*reply);
  Print((reply->message().empty() ? "done" : reply->message()) + "\n");
  if (!flags.wait) return kExitOk;
  const absl::Status status = WaitForPlan(plan, flags, client, ProgressLine);
  // Program says what is wrong with standard output.
  if (!OutputArrives()) return kExitError;
  return status.ok() ? kExitOk : PrintError(WithCure(status));
}

// ------------------------------------------------------------------ set-policy

namespace {

// For so long a coordinator waits until a policy is in force.
constexpr absl::Duration kPolicyPatience = absl::Seconds(10);
constexpr char kUnchanged[] = "unchanged";

struct PolicyFlags {
  AdminFlags common;
  proto::SetPolicyRequest request;  // with the fields of the numeric flags
  uint64_t if_epoch = 0;
  bool evicts = false;
};

using NumberParser = absl::StatusOr<uint64_t> (*)(std::string_view text);

// Coordinators of earlier releases take a 0 for "unchanged".
absl::StatusOr<uint64_t> NotZero(uint64_t number) {
  if (number != 0) return number;
  return absl::InvalidArgumentError(
      "it cannot be 0; for no limit give a large value, and for no change "
      "leave "
      "the flag out");
}

absl::StatusOr<uint64_t> ParsePositiveBytes(std::string_view text) {
  WHALE_ASSIGN_OR_RETURN(const uint64_t bytes, ParseBytes(text));
  return NotZero(bytes);
}

absl::StatusOr<uint64_t> ParsePositiveMicroseconds(std::string_view text) {
  WHALE_ASSIGN_OR_RETURN(const absl::Duration time, ParseDuration(text));
  return NotZero(static_cast<uint64_t>(absl::ToInt64Microseconds(time)));
}

template <uint64_t kMin, uint64_t kMax>
absl::StatusOr<uint64_t> ParseCountFromTo(std::string_view text) {
  return ParseCount(text, kMin, kMax);
}

struct PolicyNumber {
  const char* flag;
  const char* field;  // of proto::Policy
  const char* kind;
  NumberParser parse;
  const char* help;
};

constexpr PolicyNumber kPolicyNumbers[] = {
    {"mirrors", "mirrors", "N", ParseCountFromTo<0, control::kMaxReplicas - 1>,
     "backups that must have a value before its write is acknowledged"},
    {"by-value-max-bytes", "by_value_max_bytes", "SIZE", ParseBytes,
     "records up to this size are sent whole to every backup at once"},
    {"window-bytes", "window_bytes", "SIZE", ParsePositiveBytes,
     "max acknowledged bytes that are not yet on every replica"},
    {"lease", "lease_us", "TIME", ParsePositiveMicroseconds,
     "lease of the servers"},
    {"session-lease", "session_lease_us", "TIME", ParsePositiveMicroseconds,
     "lease of the clients' sessions"},
    {"copy-bytes-per-second", "copy_bytes_per_second", "SIZE",
     ParsePositiveBytes, "limit for copying other servers' logs to one server"},
    {"min-replicas", "min_replicas", "N",
     ParseCountFromTo<1, control::kMaxReplicas>,
     "replicas that a shard needs to acknowledge writes; 1 also lets a waiting "
     "shard continue with one restarted replica"}};

absl::Status SetNumber(const PolicyNumber& number, std::string_view text,
                       proto::SetPolicyRequest* request) {
  WHALE_ASSIGN_OR_RETURN(const uint64_t value, number.parse(text));
  const auto* field =
      proto::Policy::descriptor()->FindFieldByName(number.field);
  const auto* reflection = proto::Policy::GetReflection();
  if (field->cpp_type() == google::protobuf::FieldDescriptor::CPPTYPE_UINT32) {
    reflection->SetUInt32(request->mutable_policy(), field,
                          static_cast<uint32_t>(value));
  } else {
    reflection->SetUInt64(request->mutable_policy(), field, value);
  }
  request->add_fields(number.field);
  return absl::OkStatus();
}

absl::Status SetShards(std::string_view text,
                       proto::SetPolicyRequest* request) {
  for (const std::string& part : ParseList(text)) {
    WHALE_ASSIGN_OR_RETURN(const uint64_t shard,
                           ParseCount(part, 0, control::kMaxShards - 1));
    request->add_shards(static_cast<uint32_t>(shard));
  }
  if (!request->shards().empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the list is empty; to change all shards, leave the flag out");
}

// Coordinators of earlier releases take only whole policies: one request for
// each policy that results.
absl::StatusOr<proto::AdminReply> SetWholePolicies(
    const proto::SetPolicyRequest& request, absl::Duration timeout,
    control::ClusterClient& client) {
  WHALE_ASSIGN_OR_RETURN(const proto::ClusterMap map,
                         client.GetMap(0, absl::ZeroDuration(), timeout));
  std::vector<uint32_t> shards(request.shards().begin(),
                               request.shards().end());
  if (shards.empty()) {
    for (const auto& shard : map.shards()) shards.push_back(shard.shard());
  }
  std::map<std::string, proto::SetPolicyRequest> by_policy;
  for (const uint32_t shard : shards) {
    if (shard >= static_cast<uint32_t>(map.shards_size())) {
      return absl::InvalidArgumentError(
          absl::StrCat("there is no shard ", shard, "; the cluster has ",
                       map.shards_size()));
    }
    WHALE_ASSIGN_OR_RETURN(
        const proto::Policy policy,
        control::WithFieldsOf(request,
                              map.shards(static_cast<int>(shard)).policy()));
    proto::SetPolicyRequest& whole = by_policy[policy.SerializeAsString()];
    *whole.mutable_policy() = policy;
    whole.add_shards(shard);
  }
  absl::StatusOr<proto::AdminReply> reply =
      absl::UnavailableError("the cluster is not formed yet");
  for (auto& [policy, whole] : by_policy) {
    if (by_policy.size() == 1) *whole.mutable_shards() = request.shards();
    if (!request.shards().empty()) whole.set_if_epoch(request.if_epoch());
    reply = client.SetPolicy(whole, timeout);
    if (!reply.ok()) break;
  }
  return reply;
}

absl::StatusOr<proto::AdminReply> SendPolicy(
    const proto::SetPolicyRequest& request, const AdminFlags& flags,
    control::ClusterClient& client) {
  auto reply = client.SetPolicy(request, flags.timeout);
  if (absl::IsUnimplemented(reply.status())) {
    return SetWholePolicies(request, flags.timeout, client);
  }
  if (reply.ok() && reply->policy_is_pending() && !flags.wait &&
      flags.timeout <= kPolicyPatience) {
    return absl::DeadlineExceededError(
        absl::StrCat("--timeout is over; ", reply->message()));
  }
  return reply;
}

int RunSetPolicy(const PolicyFlags& flags) {
  const auto client =
      OpenCoordinators(flags.common.cluster, flags.common.security);
  if (!client.ok()) return PrintError(client.status());
  WarnOfUnusedWaitFlags(flags.common);
  proto::CheckPlanRequest plan;
  proto::SetPolicyRequest& request = *plan.mutable_policy();
  request = flags.request;
  request.set_if_epoch(flags.if_epoch);
  if (flags.common.options->Given("when-full")) {
    request.mutable_policy()->set_evicts(flags.evicts);
    request.add_fields("evicts");
  }
  if (request.fields().empty()) {
    Print("no flag names a change; the policy stays as it is\n");
    return kExitOk;
  }
  return FinishRequest(SendPolicy(request, flags.common, **client), plan,
                       flags.common, **client);
}

}  // namespace

void RegisterSetPolicy(Program& program) {
  Command& command = program.Add(
      "admin set-policy", "Changes the replication policy of running shards",
      "Flags that are not given leave their part of the policy unchanged. The "
      "command waits up to 10 s until the policy is in force, and with --wait "
      "for as long as that takes.");
  auto flags = std::make_shared<PolicyFlags>();
  Options& options = command.options;
  proto::SetPolicyRequest* request = &flags->request;
  AddAdminFlags(&options, &flags->common);
  AddWaitFlags(&options, &flags->common);
  for (const PolicyNumber& number : kPolicyNumbers) {
    options.Add(number.flag, number.kind, kUnchanged, number.help,
                [&number, request](std::string_view text) {
                  return SetNumber(number, text, request);
                });
  }
  AddWhenFull(&options, &flags->evicts, kUnchanged);
  options.Add(
      "shards", "A[,B..]", "", "shards to change; default: all",
      [request](std::string_view text) { return SetShards(text, request); });
  options.JoinRepeated("shards");
  AddIfEpoch(&options, &flags->if_epoch);
  command.run = [flags] { return RunSetPolicy(*flags); };
}

// ---------------------------------------------------- moves, keys and versions

namespace {

using PlanRequest = proto::CheckPlanRequest;

// A command that moves replicas. Its arguments are all numbers.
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
      return client.AddServer(plan->add_server(), timeout);
    case PlanRequest::kRemoveServer:
      plan->mutable_remove_server()->set_server_id(numbers[0]);
      return client.RemoveServer(plan->remove_server(), timeout);
    case PlanRequest::kDrain:
      plan->mutable_drain()->set_server_id(numbers[0]);
      return client.Drain(plan->drain(), timeout);
    case PlanRequest::kReplaceServer:
      plan->mutable_replace_server()->set_server_id(numbers[0]);
      plan->mutable_replace_server()->set_by_server_id(numbers[1]);
      return client.ReplaceServer(plan->replace_server(), timeout);
    case PlanRequest::kMoveShard:
      plan->mutable_move_shard()->set_shard(numbers[0]);
      plan->mutable_move_shard()->set_from_server_id(numbers[1]);
      plan->mutable_move_shard()->set_to_server_id(numbers[2]);
      plan->mutable_move_shard()->set_if_epoch(flags.if_epoch);
      return client.MoveShard(plan->move_shard(), timeout);
    default:
      plan->mutable_balance();
      return client.Balance(timeout);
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
  const auto client = OpenCoordinators(common.cluster, common.security);
  if (!client.ok()) return PrintError(client.status());
  WarnOfUnusedWaitFlags(common, flags.forecast.dry_run);
  WarnIfUnused(flags.forecast.json && !flags.forecast.dry_run, "json",
               "without --dry-run");
  if (simple.forecast != nullptr) {
    proto::ForecastRequest request;
    (request.*simple.forecast)(numbers[0]);
    const absl::Status status =
        PrintForecast(request, flags.forecast, common.timeout, **client);
    if (!status.ok()) return PrintError(WithCure(status));
    if (flags.forecast.dry_run) return kExitOk;
  }
  PlanRequest plan;
  const auto reply = SendSimple(simple, numbers, flags, **client, &plan);
  return FinishRequest(reply, plan, common, **client);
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

void RegisterRotateKey(Program& program) {
  Command& command = program.Add(
      "admin rotate-key", "Makes a new key for the tickets of clients",
      "Coordinators do this regularly, see --key-life. Clients fetch new "
      "tickets automatically. Run it\ntwice to invalidate all tickets, for "
      "example after a token was stolen.");
  auto flags = std::make_shared<AdminFlags>();
  AddAdminFlags(&command.options, flags.get());
  command.run = [flags] {
    const auto client = OpenCoordinators(flags->cluster, flags->security);
    if (!client.ok()) return PrintError(client.status());
    return FinishRequest((*client)->RotateKey(flags->timeout), {}, *flags,
                         **client);
  };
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
    const auto client = OpenCoordinators(flags->cluster, flags->security);
    if (!client.ok()) return PrintError(client.status());
    proto::RaiseVersionRequest request;
    request.set_end_old_clients(*end_old_clients);
    return FinishRequest((*client)->RaiseVersion(request, flags->timeout), {},
                         *flags, **client);
  };
}

}  // namespace

void RegisterAdmin(Program& program) {
  program.Group("admin", "Changes a running cluster");
  for (const Simple& simple : SimpleCommands()) RegisterSimple(program, simple);
  RegisterSplit(program);
  RegisterSetPolicy(program);
  RegisterRotateKey(program);
  RegisterRaiseVersion(program);
  RegisterDeclareLost(program);
  RegisterRecover(program);
}

}  // namespace whale::tools
