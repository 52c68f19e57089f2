// whale bench ycsb: YCSB's core workloads on a cluster.
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "bench/ycsb/client_store.h"
#include "bench/ycsb/primary_meter.h"
#include "bench/ycsb/report.h"
#include "bench/ycsb/runner.h"
#include "bench/ycsb/team.h"
#include "bench/ycsb/verify.h"
#include "common/replacement_file.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "control/rpc/cluster_client.h"
#include "daemon/base/signals.h"
#include "daemon/base/version.h"
#include "daemon/host/host.h"
#include "daemon/pool/server_pool.h"
#include "logstore/record.h"
#include "tools/base/output.h"
#include "tools/bench/ycsb_hosts.h"
#include "tools/bench/ycsb_settings.h"
#include "tools/bench/ycsb_workload.h"
#include "tools/dev/cluster.h"
#include "tools/options/choice.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/formation_flags.h"
#include "tools/options/program.h"
#include "tools/options/repeated_flag.h"
#include "tools/options/serve_flags.h"
#include "tools/pool/compare.h"

namespace whale::tools {
namespace {

using namespace bench::ycsb;  // NOLINT: this file is its front end

struct YcsbFlags {
  ClusterFlags cluster;
  ReadOptions read;
  WriteOptions write;
  RunOptions run;
  YcsbWorkloadFlags workload;
  YcsbHostFlags remote;
  std::string phase = "both";
  std::vector<std::string> pin_cpus;
  std::string policy;
  std::string json_file;
  bool json_only = false;
  bool verify = false;
  bool checks_integrity = false;  // a record that is absent is a failure
  uint64_t verify_samples = 1000;
  absl::Duration verify_timeout = absl::Seconds(120);
  bool quiet = false;
  absl::Duration warmup = absl::ZeroDuration();
  absl::Duration interval = absl::Seconds(1);
  absl::Duration give_up_after = absl::Seconds(30);
  // The cluster of --dev.
  bool dev = false;
  DevOptions dev_options;
  std::set<std::string> dev_flags;  // the names of those that only it uses
  Options* options = nullptr;

  bool writes_json() const { return json_only || !json_file.empty(); }
};

bool Interrupted() {
  return daemon::AsksToStop(daemon::WaitForSignal(absl::ZeroDuration()));
}

// --policy mirrors=1,by-value-max-bytes=4096,.. into the flags of a cluster.
absl::Status ApplyPolicy(const std::string& text,
                         control::ClusterOptions* cluster) {
  // Adding the flags sets defaults, but --policy must change only what it
  // names.
  const control::ClusterOptions before = *cluster;
  Options options("policy");
  AddFormationFlags(&options, cluster);
  std::string toml;
  for (const std::string& part : ParseList(text)) {
    const std::pair<std::string, std::string> pair =
        absl::StrSplit(part, absl::MaxSplits('=', 1));
    absl::StrAppend(&toml, pair.first, " = '", pair.second, "'\n");
  }
  WHALE_ASSIGN_OR_RETURN(const ConfigFile file,
                         ConfigFile::Parse(toml, "--policy"));
  WHALE_RETURN_IF_ERROR(
      file.CheckKeys({{"policy",
                       {"mirrors", "by-value-max-bytes", "window-bytes",
                        "lease", "min-replicas", "when-full"}}}));
  WHALE_RETURN_IF_ERROR(
      options.Resolve(file, [](const std::string&) { return std::nullopt; }));
  cluster->shard_count = before.shard_count;
  cluster->key_tags = before.key_tags;
  return absl::OkStatus();
}

absl::Status ResolveRun(YcsbFlags* flags) {
  WHALE_ASSIGN_OR_RETURN(
      const CoreWorkload core,
      ResolveYcsbWorkload(flags->workload, *flags->options, flags->run,
                          &flags->remote.properties));
  flags->remote.has_workload_file = !flags->workload.files.empty();
  for (const std::string& warning : core.warnings) {
    if (flags->remote.member == 0) PrintNote("whale: " + warning);
  }
  RunOptions& run = flags->run;
  run = core.run;
  run.processes *= std::max<size_t>(flags->remote.hosts.size(), 1);
  flags->checks_integrity = core.checks_integrity || flags->verify;
  if (core.only_phase && !flags->options->Given("phase")) {
    flags->phase = *core.only_phase == Phase::kLoad ? "load" : "run";
  }
  run.limits_load = flags->phase == "load";
  if (run.operations == kNoOperationLimit && run.max_time_ns == 0 &&
      !run.limits_load) {
    return absl::InvalidArgumentError(
        "operationcount is 0, so the run would never end; give "
        "maxexecutiontime, or another count");
  }
  run.warmup_ns = absl::ToInt64Nanoseconds(flags->warmup);
  run.interval_ns = absl::ToInt64Nanoseconds(flags->interval);
  run.give_up_ns = flags->give_up_after == absl::ZeroDuration()
                       ? INT64_MAX
                       : absl::ToInt64Nanoseconds(flags->give_up_after);
  if (run.interval_ns < 1'000'000) {
    return absl::InvalidArgumentError(
        "--interval must be at least a millisecond");
  }
  const auto cpus = static_cast<uint64_t>(
      flags->remote.launches() ? CPU_SETSIZE : sysconf(_SC_NPROCESSORS_CONF));
  for (const std::string& text : flags->pin_cpus) {
    WHALE_ASSIGN_OR_RETURN(const uint64_t cpu, ParseCount(text, 0, cpus - 1));
    run.pin_cpus.push_back(static_cast<int>(cpu));
  }
  for (const char* phase : {"load", "run", "both"}) {
    if (flags->phase == phase) return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "--phase: \"", flags->phase, "\" is none of load, run and both"));
}

void WarnOfIgnoredFlags(const YcsbFlags& flags) {
  const auto warn = [&flags](const std::string& name, const char* when) {
    if (!flags.options->Given(name)) return;
    PrintNote(absl::StrCat("whale: --", name, " has no effect ", when));
  };
  if (flags.dev) {
    warn("cluster", "with --dev, which starts a cluster of its own");
  } else {
    for (const std::string& name : flags.dev_flags) {
      warn(name, "without --dev: it is for a new cluster");
    }
    if (!flags.verify) warn("dir", "without --dev or --verify");
  }
  for (const char* name : {"verify-samples", "verify-timeout"}) {
    if (!flags.verify) warn(name, "without --verify");
  }
  for (const char* name : {"field-count", "field-length"}) {
    if (flags.workload.value_bytes != 0) warn(name, "with --value-bytes");
  }
  for (const char* name : {"any-replica", "consistency", "replica"}) {
    if (flags.run.workload.scans > 0)
      warn(name, "on scans: primaries serve them");
  }
  if (flags.phase == "load") warn("warmup", "on the load");
  if (!flags.writes_json()) warn("interval", "without --json or --json-only");
}

// Bytes that all this writes into the log of each replica.
uint64_t LogBytes(const RunOptions& run) {
  const Workload& w = run.workload;
  const uint64_t key_bytes = run.keys.Prefix().size() + 4 +
                             std::max<uint64_t>(run.keys.min_digits, 19);
  const auto record_bytes =
      static_cast<double>(logstore::RecordBytes(key_bytes, run.value_bytes));
  double written = static_cast<double>(run.operations) * record_bytes *
                   (w.updates + w.inserts + w.read_modify_writes);
  // Nobody knows how much a run with a time limit writes.
  if (run.max_time_ns > 0) written = std::min<double>(written, 512 * kMiB);
  return static_cast<uint64_t>(
      written +
      static_cast<double>(run.OperationsOf(Phase::kLoad)) * record_bytes);
}

// A pool that holds the run without cleaning, unevenly spread over shards.
uint64_t PoolBytesFor(const YcsbFlags& flags) {
  const DevOptions& dev = flags.dev_options;
  const uint64_t log = LogBytes(flags.run);
  const uint64_t spare =
      dev.cluster.shard_count * 8 * dev.server.pool.segment_bytes;
  return RoundUp(log + log / 3 + spare + 64 * kMiB, kMiB);
}

absl::StatusOr<std::unique_ptr<DevCluster>> StartDev(YcsbFlags* flags) {
  DevOptions dev = flags->dev_options;
  WHALE_RETURN_IF_ERROR(ApplyPolicy(flags->policy, &dev.cluster));
  // A cluster that is already in --dir takes only the flags that were given.
  std::set<std::string>& given = dev.server.pool.given;
  for (const std::string& name : flags->dev_flags) {
    if (flags->options->Given(name)) given.insert(name);
  }
  for (const std::string& part : ParseList(flags->policy)) {
    given.insert(part.substr(0, part.find('=')));
  }
  if (!flags->options->Given("pool-bytes")) {
    dev.server.pool.pool_bytes = PoolBytesFor(*flags);
  }
  if (flags->cluster.fabric != "auto") {
    dev.server.fabric.name = flags->cluster.fabric;
  }
  dev.server.fabric.verbs = flags->cluster.verbs;
  dev.replicas_given = flags->options->Given("replicas");
  // Another cluster may be running; this one is nobody else's.
  if (!flags->options->Given("port")) ChooseFreePort(&dev);
  WHALE_ASSIGN_OR_RETURN(auto cluster,
                         DevCluster::Start(dev, Interrupted, PrintNote));
  flags->cluster.cluster = {cluster->coordinator()};
  return cluster;
}

Circumstances CircumstancesOf(const YcsbFlags& flags,
                              const proto::ClusterStatus& status) {
  Circumstances c;
  c.commit = daemon::Commit();
  c.host = daemon::HostText();
  if (status.map().servers_size() > 0) {
    c.fabric = status.map().servers(0).fabric();
  }
  if (status.reports_size() > 0) {
    c.domain = absl::StrCat(status.reports(0).domain(), " (survives ",
                            status.survives(), ")");
  }
  if (status.map().shards_size() > 0) {
    const proto::Policy& policy = status.map().shards(0).policy();
    c.policy = absl::StrCat("replicas=", status.map().shards(0).members_size(),
                            ",shards=", status.map().shards_size(),
                            ",mirrors=", policy.mirrors(),
                            ",by-value-max-bytes=", policy.by_value_max_bytes(),
                            ",window-bytes=", policy.window_bytes());
  }
  c.pinning = flags.pin_cpus.empty()
                  ? "none"
                  : "clients on " + absl::StrJoin(flags.pin_cpus, ",");
  c.verified = "no";
  c.client_hosts = flags.remote.hosts;
  c.settings = YcsbSettingsJson(flags.cluster, flags.read, flags.write, status);
  return c;
}

// The servers' pools on this machine: below DIR as `whale dev` has them.
std::map<uint32_t, std::string> PoolPaths(const std::string& dir,
                                          const proto::ClusterStatus& status) {
  std::map<uint32_t, std::string> paths;
  for (const proto::ServerEntry& server : status.map().servers()) {
    paths[server.server_id()] = absl::StrCat(
        dir, "/server-", server.server_id(), "/", daemon::kPoolName);
  }
  return paths;
}

// Returns the result of the checks in words. Errors: a difference, or a check
// that was not possible.
absl::StatusOr<std::string> Verify(const YcsbFlags& flags,
                                   const std::string& dir, uint64_t stored,
                                   bool may_be_absent) {
  WHALE_ASSIGN_OR_RETURN(
      const auto coordinators,
      OpenCoordinators(flags.cluster.cluster, flags.cluster.security));
  WHALE_ASSIGN_OR_RETURN(
      const proto::ClusterStatus status,
      WaitUntilReplicated(coordinators.get(), flags.verify_timeout));
  WHALE_ASSIGN_OR_RETURN(const ClientOptions client,
                         ClientOptionsOf(flags.cluster));
  WHALE_ASSIGN_OR_RETURN(const uint64_t reads,
                         CompareReads(client, status, flags.run, stored,
                                      flags.verify_samples, may_be_absent));
  std::string text =
      absl::StrCat(reads, " reads at all replicas agree and are intact");
  if (dir.empty()) {
    return absl::StrCat(text,
                        "; pools not compared (--dir says where they are)");
  }
  WHALE_ASSIGN_OR_RETURN(const uint64_t bytes,
                         ComparePools(PoolPaths(dir, status), status));
  return absl::StrCat(text,
                      "; each key's newest record is the same in the pools of "
                      "all replicas (hashes of ",
                      HumanBytes(bytes), " compared)");
}

// A phase with the clients in this process; `target`: the coordinators.
absl::StatusOr<PhaseResult> RunHere(
    const YcsbFlags& flags, const RunOptions& run, Phase phase,
    const std::string& target, InsertSequence* sequence,
    const std::function<bool(const bench::ycsb::Progress&)>& report,
    const std::function<int64_t()>& start) {
  ClusterFlags cluster = flags.cluster;
  cluster.cluster = ParseList(target);
  ClientStoreOptions store;
  WHALE_ASSIGN_OR_RETURN(store.client, ClientOptionsOf(cluster));
  store.read = flags.read;
  store.write = flags.write;
  store.prefix = run.keys.Prefix();
  return RunPhase(
      phase, run, [&store](int) { return ClientStore::Open(store); }, sequence,
      report, start);
}

// A client process keeps its options and sequence from phase to phase.
Team::Body ClientProcess(const YcsbFlags& flags) {
  struct Own {
    RunOptions run;
    std::optional<InsertSequence> sequence;
  };
  const auto own = std::make_shared<Own>();
  return [&flags, own](
             uint32_t process, Phase phase, const std::string& target,
             const std::function<bool(const bench::ycsb::Progress&)>& report,
             const std::function<int64_t()>& start) {
    if (!own->sequence) {
      own->run = flags.run;
      own->run.process = process;
      own->sequence.emplace(flags.run.records, process, flags.run.processes);
    }
    return RunHere(flags, own->run, phase, target, &*own->sequence, report,
                   start);
  };
}

// Returns only if it cannot start.
absl::Status ServeAsMember(YcsbFlags* flags) {
  WHALE_ASSIGN_OR_RETURN(bench::Parent parent, bench::JoinParent());
  flags->workload.properties = parent.settings;
  WHALE_RETURN_IF_ERROR(ResolveRun(flags));
  if (flags->remote.member > flags->run.processes) {
    return absl::InvalidArgumentError(
        "--member is above the number of processes");
  }
  Team::Serve(flags->remote.member - 1, &parent.stream, ClientProcess(*flags));
}

// One benchmark from start to end.
class Benchmark {
 public:
  // `team`: where the clients run; nullptr: here.
  Benchmark(const YcsbFlags& flags, Team* team)
      : flags_(flags), team_(team), sequence_(flags.run.records) {}

  absl::Status Run(const std::string& dir) {
    WHALE_ASSIGN_OR_RETURN(
        const auto client,
        OpenCoordinators(flags_.cluster.cluster, flags_.cluster.security));
    const auto status = client->GetStatus(flags_.cluster.timeout);
    if (!status.ok()) return WithCure(status.status());
    circumstances_ = CircumstancesOf(flags_, *status);
    map_ = status->map();
    for (const proto::ShardEntry& shard : status->map().shards()) {
      may_be_absent_ |= shard.policy().evicts();
    }
    if (flags_.phase == "run") {
      WHALE_ASSIGN_OR_RETURN(const ClientOptions options,
                             ClientOptionsOf(flags_.cluster));
      WHALE_RETURN_IF_ERROR(CheckRecordsHavePrefix(options, flags_.run));
    } else {
      WHALE_RETURN_IF_ERROR(RunOne(Phase::kLoad));
    }
    // A load that stored nothing leaves nothing worth measuring.
    const bool loaded = results_.empty() || (!results_.back().gave_up &&
                                             results_.back().failures() <
                                                 results_.back().operations);
    if (flags_.phase != "load" && loaded) {
      WHALE_RETURN_IF_ERROR(RunOne(Phase::kRun));
    }
    absl::Status verified;
    if (flags_.verify && loaded) {
      auto text = Verify(flags_, dir, sequence_.stored(), may_be_absent_);
      if (text.ok() && !Absences().ok()) text = Absences();
      verified = text.status();
      circumstances_.verified =
          text.ok() ? *text : absl::StrCat("FAILED: ", text.status().message());
      PrintText(absl::StrCat("[VERIFY], ", circumstances_.verified, "\n"));
    }
    WHALE_RETURN_IF_ERROR(WriteJson());
    WHALE_RETURN_IF_ERROR(verified);
    WHALE_RETURN_IF_ERROR(Failures());
    const absl::Status absences = Absences();
    if (absences.ok() || flags_.checks_integrity) return absences;
    PrintNote(absl::StrCat("whale: ", absences.message()));
    return absl::OkStatus();
  }

 private:
  void PrintText(const std::string& text) const {
    if (!flags_.json_only) Print(text);
  }

  // No workload deletes.
  absl::Status Absences() const {
    const uint64_t count = results_.back().not_found();
    if (count == 0 || may_be_absent_) return absl::OkStatus();
    return absl::DataLossError(
        absl::StrCat(count,
                     " operations found no record; were the records "
                     "loaded, with the same --records and keys?"));
  }

  absl::Status RunOne(Phase phase) {
    const auto report = [this](const bench::ycsb::Progress& progress) {
      if (!flags_.quiet) {
        PrintNote(ProgressLine(progress));
      }
      return !Interrupted();
    };
    const std::string target = absl::StrJoin(flags_.cluster.cluster, ",");
    const uint64_t total = flags_.run.OperationsOf(phase);
    std::optional<PrimaryMeter> meter;
    if (flags_.writes_json()) meter.emplace(map_);
    WHALE_ASSIGN_OR_RETURN(PhaseResult result,
                           team_ == nullptr
                               ? RunHere(flags_, flags_.run, phase, target,
                                         &sequence_, report, bench::MonotonicNs)
                               : team_->Run(phase, target, total, report));
    if (meter) result.primaries = meter->Finish();
    PrintText(TextSummary(result));
    if (phase == Phase::kLoad && result.operations < total && !result.gave_up) {
      may_be_absent_ = true;
      PrintNote(
          absl::StrCat("whale: maxexecutiontime has ended the load after ",
                       result.operations, " of ", total, " records"));
    }
    (void)FlushOutput();  // Program reports what is wrong with it
    results_.push_back(std::move(result));
    return absl::OkStatus();
  }

  absl::Status WriteJson() const {
    if (!flags_.writes_json()) return absl::OkStatus();
    const std::string text = JsonReport(flags_.run, results_, circumstances_);
    if (flags_.json_only || flags_.json_file == "-") Print(text);
    if (flags_.json_file.empty() || flags_.json_file == "-") {
      return absl::OkStatus();
    }
    return ReplaceFile(flags_.json_file, text, 0666,
                       DirectorySync::kIfSupported);
  }

  absl::Status Failures() const {
    for (const PhaseResult& result : results_) {
      if (result.failures() == 0 && !result.gave_up) continue;
      std::string text = absl::StrCat(result.failures(), " operations failed");
      if (result.gave_up) {
        absl::StrAppend(&text, ", and none succeeded for ",
                        absl::FormatDuration(flags_.give_up_after),
                        " (--give-up-after)");
      }
      for (const auto& [code, error] : result.errors) {
        absl::StrAppend(&text, "; ", code, ": ", error);
      }
      return absl::UnavailableError(text);
    }
    return absl::OkStatus();
  }

  const YcsbFlags& flags_;
  Team* const team_;
  InsertSequence sequence_;
  Circumstances circumstances_;
  proto::ClusterMap map_;  // before the first phase
  std::vector<PhaseResult> results_;
  bool may_be_absent_ = false;  // records: by eviction, or a load that was cut
};

absl::Status Bench(YcsbFlags* flags) {
  if (flags->remote.member != 0) return ServeAsMember(flags);
  if (flags->dev && flags->remote.launches()) {
    return absl::InvalidArgumentError(
        "other hosts cannot reach the cluster of --dev; use --hosts with "
        "--cluster");
  }
  WHALE_RETURN_IF_ERROR(ResolveRun(flags));
  if (!flags->dev && !flags->policy.empty()) {
    return absl::InvalidArgumentError(
        "--policy is for a cluster that --dev starts; change a running one "
        "with whale admin set-policy");
  }
  WarnOfIgnoredFlags(*flags);
  if (!flags->json_file.empty() && flags->json_file != "-") {
    // Now, not after a long run.
    WHALE_RETURN_IF_ERROR(ReplacementFile::Create(flags->json_file).status());
  }
  daemon::BlockSignals();
  std::unique_ptr<Team> team;  // forked before there is any thread
  if (flags->remote.launches()) {
    WHALE_ASSIGN_OR_RETURN(team,
                           LaunchYcsbTeam(flags->remote, *flags->options,
                                          flags->run.processes, Interrupted));
  } else if (flags->run.processes > 1) {
    WHALE_ASSIGN_OR_RETURN(
        team, Team::Fork(flags->run.processes, ClientProcess(*flags)));
  }
  std::unique_ptr<DevCluster> cluster;  // outlives all clients
  std::string dir = flags->dev_options.dir;
  if (flags->dev) {
    WHALE_ASSIGN_OR_RETURN(cluster, StartDev(flags));
    dir = cluster->dir();
  }
  const absl::Status status = Benchmark(*flags, team.get()).Run(dir);
  team.reset();  // its clients before their cluster
  return status;
}

int RunYcsb(YcsbFlags* flags) {
  const absl::Status status = Bench(flags);
  return status.ok() ? kExitOk : PrintError(status);
}

void AddWorkloadFlags(Command* command, YcsbFlags* flags) {
  Options* const options = &command->options;
  const Options::Section section(options, "Workload");
  flags->run.records = 1000;
  flags->run.operations = 1000;
  options->AddString("workload", &flags->workload.workload,
                     "a: half updates; b: 5 % updates; c: reads; d: reads of "
                     "the latest, 5 % inserts; e: scans, 5 % inserts; f: half "
                     "read-modify-write; w: updates (not YCSB's)");
  AddRepeatedFlag(command->app, "-P,--workload-file", "FILE",
                  &flags->workload.files,
                  "a workload file of YCSB; of several, later ones override");
  AddRepeatedFlag(command->app, "-p,--property", "SETTING",
                  &flags->workload.properties,
                  "a property of YCSB as NAME=VALUE; may be repeated. It "
                  "overrides files, and flags override both");
  options->AddCount("records", &flags->run.records, "records to load", 1);
  options->AddCount("operations", &flags->run.operations, "operations to run");
  options->AddCount("processes", &flags->run.processes,
                    "client processes, each with --threads threads", 1, 256);
  options->AddCount("threads", &flags->run.threads,
                    "threads per process, each with its own client", 1, 1024);
  options->AddCount("pipeline", &flags->run.pipeline,
                    "operations in flight per thread", 1, 65536);
  options->AddBytes("value-bytes", &flags->workload.value_bytes,
                    "size of a value; 0: field-count times field-length");
  options->AddCount("field-count", &flags->workload.field_count,
                    "fields of a record");
  options->AddCount("field-length", &flags->workload.field_length,
                    "bytes of a field");
  AddChoice(options, "distribution", &flags->workload.distribution,
            "distribution of keys: zipfian, latest, uniform, hotspot, "
            "sequential or exponential; default: the workload's");
  AddChoice(options, "phase", &flags->phase,
            "phases to run: load, run or both");
  options->AddCount("seed", &flags->run.seed, "seed of the random numbers");
  options->Add("rate", "N", "0",
               "operations per second in total; latency counts from the time "
               "an operation was due; 0: as fast as possible. Limits the load "
               "only with --phase load",
               [flags](std::string_view text) {
                 WHALE_ASSIGN_OR_RETURN(const uint64_t rate,
                                        ParseCount(text, 0, 1'000'000'000));
                 flags->run.rate = static_cast<double>(rate);
                 return absl::OkStatus();
               });
  options->AddDuration("warmup", &flags->warmup,
                       "time of the run phase that is not measured");
  options->AddDuration("give-up-after", &flags->give_up_after,
                       "fail if no operation succeeds for this time; 0: never");
  options->AddDuration("interval", &flags->interval,
                       "interval of the time series in the JSON");
  options->AddList("pin-cpus", &flags->pin_cpus,
                   "CPUs to which the client threads are pinned, in turn");
}

}  // namespace

void RegisterBenchYcsb(Program& program) {
  program.Group("bench", "Benchmarks");
  Command& command = program.Add(
      "bench ycsb", "Runs a YCSB core workload",
      "Loads the records, runs the operations, prints YCSB's summary. A record "
      "is one key and one\nvalue; an update writes the whole value. A property "
      "without effect is named in a warning.\nThe records stay under the "
      "prefix ycsb/usertable/, or ycsb/NAME/ with -p table=NAME.\n"
      "/usr/share/whale/bench/sweep.sh repeats this command under a rising "
      "load, and plots the results.");
  command.flag_hints = {
      {"-threads", "write --threads"},
      {"-target", "write --rate"},
      {"-load", "write --phase load"},
      {"-t", "write --phase run"},
      {"-s", "progress lines are printed unless you give --quiet"},
      {"-l", "progress lines have no label"},
      {"-db",
       "name the cluster with --cluster, or run the Java YCSB with Whale's "
       "binding (docs/ycsb.md)"}};
  auto flags = std::make_shared<YcsbFlags>();
  Options& options = command.options;
  flags->options = &options;
  AddClusterFlags(&options, &flags->cluster);
  AddReadFlags(&options, &flags->read);
  AddDurabilityFlag(&options, &flags->write);
  AddWorkloadFlags(&command, flags.get());
  AddYcsbHostFlags(&options, &flags->remote);
  options.AddString("json", &flags->json_file,
                    "file for the results as JSON; - prints them");
  options.AddFlag("json-only", &flags->json_only,
                  "print the results as JSON, and nothing else");
  options.AddFlag(
      "verify", &flags->verify,
      "check afterwards that a sample of the records exists, and is "
      "the same at all replicas. With --dev or --dir, also compare "
      "each key's newest record in the pools");
  options.AddCount("verify-samples", &flags->verify_samples,
                   "records read at every replica", 1);
  options.AddDuration("verify-timeout", &flags->verify_timeout,
                      "time for all replicas to catch up");
  options.AddFlag("quiet", &flags->quiet, "no progress lines");
  options.AddFlag("dev", &flags->dev,
                  "start a cluster for this run, as whale dev does");
  options.AddPath("dir", &flags->dev_options.dir,
                  "directory of the cluster's data; without --dev, --verify "
                  "compares the pools there");
  const std::set<std::string> other_flags = options.names();
  options.AddCount("port", &flags->dev_options.port,
                   "port of the cluster of --dev", 1);
  options.DescribeDefault("port", "a free one");
  options.AddString(
      "policy", &flags->policy,
      "policy of the cluster of --dev: mirrors=N,by-value-max-bytes=SIZE,..");
  AddFormationFlags(&options, &flags->dev_options.cluster);
  // --fabric and --verbs are the clients' and, with --dev, the servers'.
  AddPoolFlags(&options, &flags->dev_options.server);
  options.DescribeDefault("pool-bytes", "enough for the run");
  flags->dev_flags = options.names();
  for (const std::string& name : other_flags) flags->dev_flags.erase(name);
  command.run = [flags] { return RunYcsb(flags.get()); };
}

}  // namespace whale::tools
