// whale status: servers, shards, roles, epochs, watermarks, lag. Also waits
// until the next server may be stopped.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "control/rpc/cluster_client.h"
#include "daemon/status/status_json.h"
#include "tools/base/output.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/status/control_plane_text.h"
#include "tools/status/gateways_text.h"
#include "tools/status/host_access.h"
#include "tools/status/status_text.h"
#include "tools/status/status_wait.h"

namespace whale::tools {
namespace {

struct StatusFlags {
  std::vector<std::string> cluster = {"127.0.0.1:7400"};
  absl::Duration timeout = absl::Seconds(5);
  absl::Duration interval = absl::Seconds(1);
  absl::Duration max_wait;  // 0: no limit
  SecurityFlags security;
  bool watch = false;
  bool json = false;
  bool stages = false;
  bool wait_whole = false;
  bool wait_all = false;
  bool check_host_loss = false;

  bool waits() const { return wait_whole || wait_all; }
};

absl::Status PrintOnce(control::ClusterClient& client,
                       const StatusFlags& flags) {
  const auto status = client.GetStatus(flags.timeout);
  if (!status.ok()) return WithCure(status.status());
  const std::string text = flags.json ? daemon::StatusJson(*status)
                           : flags.stages
                               ? StagesText(*status)
                               : StatusText(*status) + GatewaysText(*status);
  if (flags.watch && !flags.json) ClearTerminal();
  Print(Printable(text));
  return absl::OkStatus();
}

// Coordinators may be away meanwhile: they are upgraded, too.
int RunStatusWait(control::ClusterClient& client, const StatusFlags& flags) {
  StatusWait wait(
      flags.wait_all ? StatusWait::Goal::kAll : StatusWait::Goal::kReplicas,
      flags.max_wait);
  const auto now = [start = std::chrono::steady_clock::now()] {
    return absl::FromChrono(std::chrono::steady_clock::now() - start);
  };
  std::vector<std::string> said;
  while (true) {
    const absl::Duration asked_at = now();
    // The last poll is at the deadline, and needs time for its reply.
    const auto status = client.GetStatus(std::min(
        flags.timeout, std::max(wait.deadline() - asked_at, absl::Seconds(1))));
    const bool may_return = absl::IsUnavailable(status.status()) ||
                            absl::IsDeadlineExceeded(status.status());
    if (!status.ok() && !may_return) {
      return PrintError(WithCure(status.status()));
    }
    StatusWait::Step step = wait.OnPoll(status, asked_at, now());
    if (step.lines != said) {
      for (const auto& line : step.lines) Print(PrintableLine(line) + "\n");
    }
    if (step.state == StatusWait::State::kDone) return kExitOk;
    if (!FlushOutput().ok()) return kExitError;
    if (step.state == StatusWait::State::kTimedOut) {
      PrintError(absl::DeadlineExceededError(absl::StrCat(
          "--max-wait of ", absl::FormatDuration(flags.max_wait), " is over",
          flags.wait_all ? ", so stop no other host: " + step.lines.back()
                         : ", and the replicas are not known to be in sync")));
      return status.ok() ? kExitNo : kExitError;
    }
    said = std::move(step.lines);
    absl::SleepFor(std::min(flags.interval, wait.deadline() - now()));
  }
}

int CheckHostLoss(control::ClusterClient& client, const StatusFlags& flags) {
  if (flags.watch || flags.waits() || flags.stages) {
    return PrintError(absl::InvalidArgumentError(
        "--check-host-loss cannot be combined with "
        "--watch, --wait-all, --wait-whole or --stages"));
  }
  const auto status = client.GetStatus(flags.timeout);
  if (!status.ok()) return PrintError(WithCure(status.status()));
  Print(Printable(flags.json ? daemon::StatusJson(*status)
                             : HostLossLine(status->control_plane())));
  return status->control_plane().survives_host_loss() ? kExitOk : kExitNo;
}

void WarnOfUnusedStatusFlags(const StatusFlags& flags, bool has_interval) {
  const char* const with_wait =
      flags.wait_all ? "with --wait-all" : "with --wait-whole";
  WarnIfUnused(flags.waits() && flags.watch, "watch", with_wait);
  WarnIfUnused(flags.waits() && flags.json, "json", with_wait);
  WarnIfUnused(flags.waits() && flags.stages, "stages", with_wait);
  WarnIfUnused(has_interval && !flags.waits() && !flags.watch, "interval",
               "without --watch, --wait-whole or --wait-all");
}

int RunStatus(const StatusFlags& flags) {
  const auto client = OpenCoordinators(flags.cluster, flags.security);
  if (!client.ok()) return PrintError(client.status());
  if (flags.check_host_loss) return CheckHostLoss(**client, flags);
  if (flags.waits()) return RunStatusWait(**client, flags);
  while (true) {
    const absl::Status status = PrintOnce(**client, flags);
    if (!status.ok()) {
      const int code = PrintError(status);
      if (!flags.watch) return code;
    }
    // Program says what is wrong with standard output.
    if (!flags.watch || !FlushOutput().ok()) return kExitOk;
    absl::SleepFor(flags.interval);
  }
}

}  // namespace

void RegisterStatus(Program& program) {
  Command& command = program.Add(
      "status", "Shows servers, shards and their replicas",
      "Watermarks are positions in the shard's log: all below is announced, "
      "committed and so on.\n"
      "KEYS: without deleted keys and the pages of volumes.\n"
      "FULL: live data, as a share of the replica's capacity; puts are "
      "refused "
      "from 92 % on.\n"
      "LAG: bytes, and age of the oldest of them, that a replica is missing.\n"
      "AS OF: servers report at different times, so under load the rows of a "
      "shard differ.\n\n"
      "Without --config, --cluster and credentials, it uses "
      "/etc/whale/client.toml if that is readable, as for root on a deployed "
      "host, unless a cluster without TLS runs at the default address.");
  auto flags = std::make_shared<StatusFlags>();
  AddCoordinatorsFlag(&command.options, &flags->cluster);
  command.options.AddDuration("timeout", &flags->timeout,
                              "time to wait for each reply");
  AddSecurityFlags(&command.options, &flags->security);
  command.options.AddFlag("watch", &flags->watch, "repeat until interrupted");
  command.options.AddDuration("interval", &flags->interval,
                              "time between two polls of the cluster");
  command.options.AddFlag("wait-whole", &flags->wait_whole,
                          "wait until all replicas serve and have all values, "
                          "so that another server may be stopped");
  command.options.AddFlag(
      "wait-all", &flags->wait_all,
      "as --wait-whole, and until all coordinators, etcd members and gateways "
      "in sentinel-peers have been up for 5 s, and with --max-wait also spare "
      "servers; use it between two hosts");
  command.options.AddDuration(
      "max-wait", &flags->max_wait,
      "with --wait-whole or --wait-all: fail after this time, with exit code 1 "
      "if a coordinator replies; 0: no limit");
  command.options.AddFlag("check-host-loss", &flags->check_host_loss,
                          "only say whether the cluster survives the loss of "
                          "any one host now; exit code 1 if not");
  command.options.AddFlag("stages", &flags->stages,
                          "show instead how long the stages of puts and gets "
                          "take at each server (--json always has them)");
  command.options.AddFlag("json", &flags->json, "print JSON");
  command.run = [flags, &options = command.options] {
    // A script would take the exit code for the end of a successful wait.
    if (options.HasArgument("--max-wait") && !flags->waits()) {
      return PrintError(absl::InvalidArgumentError(
          "--max-wait needs --wait-whole or --wait-all; for the time to wait "
          "for a reply, give --timeout"));
    }
    const absl::Status status = UseHostAccess(&options);
    if (!status.ok()) return PrintError(status);
    WarnOfUnusedStatusFlags(*flags, options.Given("interval"));
    return RunStatus(*flags);
  };
}

}  // namespace whale::tools
