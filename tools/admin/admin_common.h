// What the commands of `whale admin` share: flags, the output of a reply, and
// --wait.
#ifndef WHALE_TOOLS_ADMIN_ADMIN_COMMON_H_
#define WHALE_TOOLS_ADMIN_ADMIN_COMMON_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "control/rpc/cluster_client.h"
#include "proto/control.pb.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/options.h"
#include "tools/options/program.h"

namespace whale::tools {

struct AdminFlags {
  std::vector<std::string> cluster = {"127.0.0.1:7400"};
  absl::Duration timeout = absl::Seconds(30);
  absl::Duration interval = absl::Seconds(1);
  SecurityFlags security;
  bool wait = false;
  uint64_t if_revision = 0;
  const Options* options = nullptr;  // says which flags were given
};

void AddAdminFlags(Options* options, AdminFlags* flags);
void AddWaitFlags(Options* options, AdminFlags* flags);
void AddIfEpoch(Options* options, uint64_t* if_epoch);
void AddIfRevision(Options* options, uint64_t* if_revision);

// Returns a client whose changes obey --if-revision.
template <typename Flags>
auto OpenForChange(const Flags& flags) {
  auto client = OpenCoordinators(flags.cluster, flags.security);
  if (client.ok()) (*client)->RequireRevision(flags.if_revision);
  return client;
}

// As PrintError, and adds the coordinator's reason for scripts, if it has one.
int PrintRefusal(const absl::Status& status);

// The argument SHARD, such as "0,2". Returns at least one, and none twice.
absl::StatusOr<std::vector<uint32_t>> ParseShards(const std::string& text);

void WarnOfUnusedWaitFlags(const AdminFlags& flags, bool dry_run = false);
void PrintWarnings(const proto::AdminReply& reply);

// One line for people; "done" only if the plan is.
std::string ProgressLine(const proto::ClusterStatus& status,
                         const proto::PlanProgress& progress);

using ProgressText = absl::FunctionRef<std::string(const proto::ClusterStatus&,
                                                   const proto::PlanProgress&)>;
// Prints the progress until the cluster is as `plan` has asked. Errors:
// kAborted: the plan has failed; others: no coordinator can tell for --timeout.
absl::Status WaitForPlan(const proto::CheckPlanRequest& plan,
                         const AdminFlags& flags,
                         control::ClusterClient& client, ProgressText text);

// Prints the reply, waits for `plan` if --wait says so, and returns the exit
// code.
int FinishRequest(const absl::StatusOr<proto::AdminReply>& reply,
                  const proto::CheckPlanRequest& plan, const AdminFlags& flags,
                  control::ClusterClient& client);

void RegisterChooseBranch(Program& program);
void RegisterRestoreStore(Program& program);
void RegisterSaveStore(Program& program);
void RegisterSetChain(Program& program);
void RegisterSetPolicy(Program& program);
void RegisterSetReplicas(Program& program);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_ADMIN_ADMIN_COMMON_H_
