// whale admin: operators' requests to the coordinator.
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/status_macros.h"
#include "control/core/policy.h"
#include "control/rpc/cluster_client.h"
#include "tools/commands/forecast.h"
#include "tools/commands/moves_text.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/formation_flags.h"
#include "tools/output.h"
#include "tools/program.h"

namespace whale::tools {
namespace {

using Reply = absl::StatusOr<proto::AdminReply>;

struct AdminFlags {
  std::vector<std::string> cluster = {"127.0.0.1:7400"};
  absl::Duration timeout = absl::Seconds(30);
  absl::Duration interval = absl::Seconds(1);
  SecurityFlags security;
  bool wait = false;
  uint64_t if_epoch = 0;
  ForecastFlags forecast;
  std::vector<std::string> arguments;  // numbers, in order
};

// Says how far it is, until all that operators asked for is done.
int WaitForMoves(const AdminFlags& flags, control::ClusterClient& client) {
  std::string said;
  while (true) {
    const auto status = client.GetStatus(flags.timeout);
    if (!status.ok()) return PrintError(WithCure(status.status()));
    std::string line = MovesLine(*status);
    if (line != said) {
      Print(line + "\n");
      if (!FlushOutput().ok()) return kExitError;
      said = std::move(line);
    }
    if (MovesDone(*status)) return kExitOk;
    absl::SleepFor(flags.interval);
  }
}

int Finish(const AdminFlags& flags, control::ClusterClient& client,
           const Reply& reply) {
  if (!reply.ok()) return PrintError(WithCure(reply.status()));
  Print((reply->message().empty() ? "done" : reply->message()) + "\n");
  return flags.wait ? WaitForMoves(flags, client) : kExitOk;
}

// A command whose arguments are all numbers.
struct Simple {
  const char* words;
  const char* summary;
  std::vector<const char*> arguments;
  Reply (*call)(control::ClusterClient&, const std::vector<uint32_t>&,
                const AdminFlags&);
  // Names the first argument in a forecast; null: the command has none.
  void (proto::ForecastRequest::*forecast)(uint32_t) = nullptr;
};

template <Reply (control::ClusterClient::*method)(const proto::ServerRequest&,
                                                  absl::Duration)>
Reply CallWithServer(control::ClusterClient& client,
                     const std::vector<uint32_t>& numbers,
                     const AdminFlags& flags) {
  proto::ServerRequest request;
  request.set_server_id(numbers[0]);
  return (client.*method)(request, flags.timeout);
}

Reply CallReplace(control::ClusterClient& client,
                  const std::vector<uint32_t>& numbers,
                  const AdminFlags& flags) {
  proto::ReplaceServerRequest request;
  request.set_server_id(numbers[0]);
  request.set_by_server_id(numbers[1]);
  return client.ReplaceServer(request, flags.timeout);
}

Reply CallMove(control::ClusterClient& client,
               const std::vector<uint32_t>& numbers, const AdminFlags& flags) {
  proto::MoveShardRequest request;
  request.set_shard(numbers[0]);
  request.set_from_server_id(numbers[1]);
  request.set_to_server_id(numbers[2]);
  request.set_if_epoch(flags.if_epoch);
  return client.MoveShard(request, flags.timeout);
}

Reply CallBalance(control::ClusterClient& client, const std::vector<uint32_t>&,
                  const AdminFlags& flags) {
  return client.Balance(flags.timeout);
}

const std::vector<Simple>& SimpleCommands() {
  using control::ClusterClient;
  static const auto& commands = *new std::vector<Simple>{
      {"add-server",
       "Lets a server join the cluster",
       {"SERVER"},
       CallWithServer<&ClusterClient::AddServer>,
       &proto::ForecastRequest::set_add_server},
      {"remove-server",
       "Takes a server out of the cluster",
       {"SERVER"},
       CallWithServer<&ClusterClient::RemoveServer>,
       &proto::ForecastRequest::set_remove_server},
      {"drain",
       "Moves everything off a server",
       {"SERVER"},
       CallWithServer<&ClusterClient::Drain>,
       &proto::ForecastRequest::set_drain},
      {"replace-server",
       "Puts another server in a server's place",
       {"SERVER", "BY"},
       CallReplace},
      {"move-shard",
       "Moves a shard's replica to another server",
       {"SHARD", "FROM", "TO"},
       CallMove},
      {"balance",
       "Spreads all replicas over zones and servers",
       {},
       CallBalance},
  };
  return commands;
}

int RunSimple(const Simple& simple, const AdminFlags& flags) {
  std::vector<uint32_t> numbers;
  for (size_t i = 0; i < simple.arguments.size(); ++i) {
    const auto number = ParseCount(flags.arguments[i], 0, UINT32_MAX);
    if (!number.ok()) {
      return PrintError(absl::InvalidArgumentError(
          absl::StrCat(simple.arguments[i], ": ", number.status().message())));
    }
    numbers.push_back(static_cast<uint32_t>(*number));
  }
  const auto client = OpenCoordinators(flags.cluster, flags.security);
  if (!client.ok()) return PrintError(client.status());
  if (simple.forecast != nullptr) {
    proto::ForecastRequest request;
    (request.*simple.forecast)(numbers[0]);
    const absl::Status status =
        PrintForecast(request, flags.forecast, flags.timeout, **client);
    if (!status.ok()) return PrintError(WithCure(status));
    if (flags.forecast.dry_run) return kExitOk;
  }
  return Finish(flags, **client, simple.call(**client, numbers, flags));
}

void AddAdminFlags(Options* options, AdminFlags* flags) {
  AddCoordinatorsFlag(options, &flags->cluster);
  options->AddDuration("timeout", &flags->timeout,
                       "time to wait for the reply");
  AddSecurityFlags(options, &flags->security);
}

void AddIfEpoch(Options* options, AdminFlags* flags) {
  options->AddCount(
      "if-epoch", &flags->if_epoch,
      "change only shards that are in this epoch; 0: in any epoch");
}

void RegisterSimple(Program& program, const Simple& simple) {
  Command& command =
      program.Add(absl::StrCat("admin ", simple.words), simple.summary);
  auto flags = std::make_shared<AdminFlags>();
  AddAdminFlags(&command.options, flags.get());
  command.options.AddFlag("wait", &flags->wait,
                          "show the progress until the change is done");
  command.options.AddDuration("interval", &flags->interval,
                              "time between two polls of --wait");
  if (simple.call == CallMove) AddIfEpoch(&command.options, flags.get());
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
    return Finish(*flags, **client, (*client)->RotateKey(flags->timeout));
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
    return Finish(*flags, **client,
                  (*client)->RaiseVersion(request, flags->timeout));
  };
}

struct PolicyFlags {
  AdminFlags common;
  Options* options = nullptr;  // says which of these were given
  uint32_t mirrors = 0;
  uint64_t by_value_max_bytes = 0;
  uint64_t window_bytes = 0;
  absl::Duration lease;
  absl::Duration session_lease;
  uint64_t copy_bytes_per_second = 0;
  uint32_t min_replicas = 0;
  bool evicts = false;
  std::vector<std::string> shards;
};

// Puts the flags that were given into `request`.
void AddGivenFields(const PolicyFlags& flags,
                    proto::SetPolicyRequest* request) {
  proto::Policy& policy = *request->mutable_policy();
  policy.set_mirrors(flags.mirrors);
  policy.set_by_value_max_bytes(flags.by_value_max_bytes);
  policy.set_window_bytes(flags.window_bytes);
  policy.set_lease_us(absl::ToInt64Microseconds(flags.lease));
  policy.set_session_lease_us(absl::ToInt64Microseconds(flags.session_lease));
  policy.set_copy_bytes_per_second(flags.copy_bytes_per_second);
  policy.set_min_replicas(flags.min_replicas);
  policy.set_evicts(flags.evicts);
  constexpr std::pair<const char*, const char*> kFieldOfFlag[] = {
      {"mirrors", "mirrors"},
      {"by-value-max-bytes", "by_value_max_bytes"},
      {"window-bytes", "window_bytes"},
      {"lease", "lease_us"},
      {"session-lease", "session_lease_us"},
      {"copy-bytes-per-second", "copy_bytes_per_second"},
      {"min-replicas", "min_replicas"},
      {"when-full", "evicts"}};
  for (const auto& [flag, field] : kFieldOfFlag) {
    if (flags.options->Given(flag)) request->add_fields(field);
  }
}

// Coordinators of earlier releases take only whole policies: one request for
// each policy that results.
Reply SetWholePolicies(const proto::SetPolicyRequest& request,
                       const PolicyFlags& flags,
                       control::ClusterClient& client) {
  WHALE_ASSIGN_OR_RETURN(
      const proto::ClusterMap map,
      client.GetMap(0, absl::ZeroDuration(), flags.common.timeout));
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
  Reply reply = absl::UnavailableError("the cluster is not formed yet");
  for (auto& [policy, whole] : by_policy) {
    if (by_policy.size() == 1) *whole.mutable_shards() = request.shards();
    if (!request.shards().empty()) whole.set_if_epoch(request.if_epoch());
    reply = client.SetPolicy(whole, flags.common.timeout);
    if (!reply.ok()) break;
  }
  return reply;
}

Reply SetPolicy(const PolicyFlags& flags, control::ClusterClient& client) {
  proto::SetPolicyRequest request;
  request.set_if_epoch(flags.common.if_epoch);
  for (const std::string& text : flags.shards) {
    WHALE_ASSIGN_OR_RETURN(const uint64_t shard,
                           ParseCount(text, 0, control::kMaxShards - 1));
    request.add_shards(static_cast<uint32_t>(shard));
  }
  AddGivenFields(flags, &request);
  if (request.fields().empty()) {
    proto::AdminReply reply;
    reply.set_message("no flag names a change; the policy stays as it is");
    return reply;
  }
  Reply reply = client.SetPolicy(request, flags.common.timeout);
  if (!absl::IsUnimplemented(reply.status())) return reply;
  return SetWholePolicies(request, flags, client);
}

int RunSetPolicy(const PolicyFlags& flags) {
  const auto client =
      OpenCoordinators(flags.common.cluster, flags.common.security);
  if (!client.ok()) return PrintError(client.status());
  return Finish(flags.common, **client, SetPolicy(flags, **client));
}

void RegisterSetPolicy(Program& program) {
  Command& command = program.Add(
      "admin set-policy", "Changes the replication policy of running shards",
      "Flags that are not given leave their part of the policy unchanged.");
  auto flags = std::make_shared<PolicyFlags>();
  Options& options = command.options;
  flags->options = &options;
  AddAdminFlags(&options, &flags->common);
  options.AddCount(
      "mirrors", &flags->mirrors,
      "backups that must have a value before its write is acknowledged", 0,
      control::kMaxReplicas - 1);
  options.AddBytes(
      "by-value-max-bytes", &flags->by_value_max_bytes,
      "records up to this size are sent whole to every backup at once");
  options.AddBytes("window-bytes", &flags->window_bytes,
                   "max acknowledged bytes that are not yet on every replica");
  options.AddDuration("lease", &flags->lease, "lease of the servers");
  options.AddDuration("session-lease", &flags->session_lease,
                      "lease of the clients' sessions");
  options.AddBytes("copy-bytes-per-second", &flags->copy_bytes_per_second,
                   "limit for copying other servers' logs to one server");
  AddIfEpoch(&options, &flags->common);
  options.AddCount("min-replicas", &flags->min_replicas,
                   "replicas that a shard needs to acknowledge writes", 1,
                   control::kMaxReplicas);
  AddWhenFull(&options, &flags->evicts);
  options.AddList("shards", &flags->shards, "shards to change; none: all");
  command.run = [flags] { return RunSetPolicy(*flags); };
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
