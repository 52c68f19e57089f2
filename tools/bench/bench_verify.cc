// whale bench verify: checks a running cluster while its owner causes faults.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench/verify/run.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "daemon/base/signals.h"
#include "daemon/pool/server_pool.h"
#include "tools/base/output.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

namespace verify = bench::verify;

// The history stays in memory, with about 400 bytes for each.
constexpr uint64_t kMaxVerifiedOperations = 20'000'000;

struct VerifyFlags {
  ClusterFlags cluster;
  verify::Settings settings{.prefix = "whale.verify."};
  bool json = false;
  bool quiet = false;
};

struct VerifyVerdict {
  const char* name;
  int exit_code;
};

VerifyVerdict VerifyVerdictOf(const verify::Findings& findings) {
  if (findings.outcome() == verify::Outcome::kPassed)
    return {"passed", kExitOk};
  if (findings.outcome() == verify::Outcome::kFailed)
    return {"failed", kExitNo};
  return {"undecided", 3};
}

double SecondsOfUs(int64_t us) { return static_cast<double>(us) / 1e6; }

std::string VerifyJson(const verify::Report& report,
                       const std::string& prefix) {
  using Object = nlohmann::ordered_json;
  const verify::Findings& found = report.findings;
  Object json = {{"benchmark", "verify"},
                 {"verdict", VerifyVerdictOf(found).name},
                 {"problems", found.problems},
                 {"undecided_because", found.doubts},
                 {"seconds", SecondsOfUs(report.elapsed_us)},
                 {"writes", found.total.writes},
                 {"reads", found.total.reads},
                 {"errors", found.total.errors},
                 {"last_error", report.last_error},
                 {"final_reads", found.final_reads},
                 {"prefix", prefix},
                 {"keys", found.keys},
                 {"keys_with_lost_writes", found.keys_with_lost_writes},
                 {"keys_not_linearizable", found.keys_not_linearizable},
                 {"keys_left", report.keys_left},
                 {"not_whole", report.not_whole},
                 {"pauses", Object::array()}};
  for (const verify::Pause& pause : found.pauses) {
    json["pauses"].push_back(
        {{"at_second", SecondsOfUs(pause.from_us)},
         {"seconds", SecondsOfUs(pause.until_us - pause.from_us)}});
  }
  for (const verify::Counts& second : found.by_second) {
    json["series"].push_back({{"writes", second.writes},
                              {"reads", second.reads},
                              {"errors", second.errors}});
  }
  return json.dump(2, ' ', false, Object::error_handler_t::replace) + "\n";
}

std::string VerifyText(const verify::Report& report,
                       const std::string& prefix) {
  const verify::Findings& found = report.findings;
  std::string text = absl::StrFormat(
      "%d writes, %d reads and %d errors in %.1f s; %d final reads of %d "
      "keys\n",
      found.total.writes, found.total.reads, found.total.errors,
      SecondsOfUs(report.elapsed_us), found.final_reads, found.keys);
  const auto add = [&text](const char* label, const std::string& line) {
    if (!line.empty()) absl::StrAppend(&text, label, line, "\n");
  };
  for (const verify::Pause& pause : found.pauses) {
    absl::StrAppendFormat(&text, "at %.1f s, writes paused for %.2f s\n",
                          SecondsOfUs(pause.from_us),
                          SecondsOfUs(pause.until_us - pause.from_us));
  }
  add("last error: ", report.last_error);
  add("only current members were read: ", report.not_whole);
  if (report.keys_left > 0) {
    add("keys are left; before you delete them, count them with whale delete "
        "--dry-run --prefix ",
        prefix);
  }
  for (const std::string& problem : found.problems) add("", problem);
  for (const std::string& doubt : found.doubts) add("undecided: ", doubt);
  if (found.outcome() == verify::Outcome::kPassed) {
    text += "passed: linearizable, and no acknowledged write was lost\n";
  } else if (found.outcome() == verify::Outcome::kFailed) {
    absl::StrAppendFormat(&text,
                          "failed: keys with lost writes: %d, other keys that "
                          "are not linearizable: %d\n",
                          found.keys_with_lost_writes,
                          found.keys_not_linearizable);
  }
  return text;
}

// Returns the exit code.
absl::StatusOr<int> VerifyCluster(const VerifyFlags& flags) {
  verify::Settings settings = flags.settings;
  if (settings.seconds * settings.rate > kMaxVerifiedOperations) {
    return absl::InvalidArgumentError(
        absl::StrCat("the history would exceed ", kMaxVerifiedOperations,
                     " operations; lower --seconds or --rate"));
  }
  if (settings.max_value_bytes < 32 ||
      settings.max_value_bytes > kMaxValueBytes) {
    return absl::InvalidArgumentError(
        "--max-value-bytes must be from 32 to 4MiB");
  }
  absl::StrAppendFormat(&settings.prefix, "%016x/", daemon::RandomNumber());
  daemon::BlockSignals();
  WHALE_ASSIGN_OR_RETURN(settings.client, ClientOptionsOf(flags.cluster));
  WHALE_ASSIGN_OR_RETURN(
      const auto coordinators,
      OpenCoordinators(flags.cluster.cluster, flags.cluster.security));
  const auto progress = [&flags](const std::string& line) {
    if (!flags.quiet) PrintNote(line);
  };
  const auto is_interrupted = [&progress] {
    const bool stops =
        daemon::AsksToStop(daemon::WaitForSignal(absl::ZeroDuration()));
    if (stops) progress("ending this phase; another Ctrl-C skips the next");
    return stops;
  };
  progress(absl::StrCat("using keys under ", settings.prefix, " for ",
                        settings.seconds, " s"));
  const auto report =
      verify::Run(settings, coordinators.get(), {progress, is_interrupted});
  if (!report.ok()) return WithCure(report.status());
  Print((flags.json ? VerifyJson : VerifyText)(*report, settings.prefix));
  return VerifyVerdictOf(report->findings).exit_code;
}

}  // namespace

void RegisterBenchVerify(Program& program) {
  Command& command = program.Add(
      "bench verify",
      "Checks a running cluster for linearizability and lost writes",
      "Writes and reads keys of its own while you pull cables or power. Then "
      "it reads each key at every\n"
      "replica, checks the history, and deletes the keys unless the check "
      "failed. Ctrl-C ends the load\n"
      "early. Exit code 1 if the check has failed, and 3 if it is undecided.");
  auto flags = std::make_shared<VerifyFlags>();
  verify::Settings& settings = flags->settings;
  Options& options = command.options;
  AddClusterFlags(&options, &flags->cluster);
  AddDurabilityFlag(&options, &settings.write);
  options.AddCount("seconds", &settings.seconds, "duration of the load", 1,
                   1'000'000);
  options.AddCount(
      "rate", &settings.rate,
      "max operations per second; an eighth of them add a small key", 10,
      1'000'000);
  options.AddCount("writers", &settings.writers,
                   "clients that write; as many read", 1, 64);
  options.AddCount("keys", &settings.keys, "keys that all clients contend for",
                   1, 100'000);
  options.AddCount(
      "gets-in-flight", &settings.gets_in_flight,
      "gets that a reader starts together, so that they share requests", 1,
      1024);
  options.AddBytes("max-value-bytes", &settings.max_value_bytes,
                   "values have all sizes up to this");
  options.AddString("prefix", &settings.prefix,
                    "start of all keys; a random number follows");
  options.AddDuration("recovery-timeout", &settings.recovery_timeout,
                      "time to wait for the cluster to serve the final reads");
  options.AddFlag("stale-reads", &settings.reads_stale,
                  "read with consistency stale, to see the check fail");
  options.AddFlag("json", &flags->json, "print JSON");
  options.AddFlag("quiet", &flags->quiet, "no progress lines");
  command.run = [flags] {
    const absl::StatusOr<int> code = VerifyCluster(*flags);
    return code.ok() ? *code : PrintError(code.status());
  };
}

}  // namespace whale::tools
