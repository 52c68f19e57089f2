// whale_bench_peer: the YCSB harness of `whale bench ycsb` on another store, so
// that a comparison differs in the store alone.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "bench/peers/etcd_store.h"
#include "bench/peers/redis_store.h"
#include "bench/ycsb/report.h"
#include "bench/ycsb/runner.h"
#include "common/replacement_file.h"
#include "common/units.h"

namespace whale::bench::peers {
namespace {

struct Flags {
  std::string store = "redis";
  std::string workload = "w";
  std::string distribution = "uniform";
  std::string phase = "run";
  std::string json_file = "-";
  uint32_t warmup_ms = 0;
  uint32_t interval_ms = 1000;
  uint32_t seconds = 0;
  ycsb::RunOptions run;
  RedisOptions redis;
};

int Fail(const absl::Status& status) {
  std::fprintf(stderr, "whale_bench_peer: %s\n",
               std::string(status.message()).c_str());
  return 2;
}

std::string PeerAddress(const RedisOptions& options) {
  return options.socket_path.empty()
             ? absl::StrCat(options.host, ":", options.port)
             : "unix:" + options.socket_path;
}

absl::StatusOr<std::unique_ptr<ycsb::Store>> Open(const Flags& flags) {
  if (flags.store == "etcd") {
    return OpenEtcdStore(PeerAddress(flags.redis), flags.run.keys.Prefix());
  }
  return RedisStore::Open(flags.redis);
}

absl::Status WriteJson(const Flags& flags, const ycsb::PhaseResult& result) {
  nlohmann::json settings = {
      {"store", flags.store},
      {"client", {{"address", PeerAddress(flags.redis)}}}};
  if (flags.store != "etcd") {
    settings["client"].update({{"wait", flags.redis.wait_replicas},
                               {"gather", flags.redis.gather},
                               {"index", flags.redis.index}});
  }
  const std::string json = ycsb::JsonReport(
      flags.run, {result},
      {.settings = settings.dump(-1, ' ', false,
                                 nlohmann::json::error_handler_t::replace)});
  if (flags.json_file != "-") {
    return ReplaceFile(flags.json_file, json, 0666,
                       DirectorySync::kIfSupported);
  }
  if (std::fputs(json.c_str(), stdout) >= 0 && std::fflush(stdout) == 0) {
    return absl::OkStatus();
  }
  return absl::ErrnoToStatus(errno, "printing the results");
}

int Run(Flags flags) {
  auto workload = ycsb::WorkloadByName(flags.workload);
  if (!workload.ok()) return Fail(workload.status());
  const auto distribution = ycsb::ParseDistribution(flags.distribution);
  if (!distribution.ok()) return Fail(distribution.status());
  workload->distribution = *distribution;
  flags.run.workload = *workload;
  if (!ycsb::IsTableName(flags.run.keys.table)) {
    return Fail(absl::InvalidArgumentError(
        absl::StrCat("--table: ", ycsb::kTableRule)));
  }
  flags.run.warmup_ns = flags.warmup_ms * int64_t{1'000'000};
  flags.run.interval_ns = flags.interval_ms * int64_t{1'000'000};
  flags.run.max_time_ns = flags.seconds * int64_t{1'000'000'000};
  if (flags.seconds > 0) flags.run.operations = ycsb::kNoOperationLimit;
  flags.redis.is_paced = flags.run.rate > 0;
  flags.redis.index_key = flags.run.keys.Prefix() + "index";
  flags.redis.value_bytes = flags.run.value_bytes;
  flags.redis.connections = flags.run.pipeline;

  ycsb::InsertSequence sequence(flags.run.records);
  const auto result = ycsb::RunPhase(
      flags.phase == "load" ? ycsb::Phase::kLoad : ycsb::Phase::kRun, flags.run,
      [&](int) { return Open(flags); }, &sequence,
      [](const ycsb::Progress&) { return true; });
  if (!result.ok()) return Fail(result.status());
  if (const absl::Status status = WriteJson(flags, *result); !status.ok()) {
    return Fail(status);
  }
  if (result->not_found() > 0) {
    return Fail(absl::DataLossError(
        "records are absent; load them first, and for scans with --index"));
  }
  if (result->failures() == 0) return 0;
  return Fail(absl::UnavailableError(result->errors.begin()->second));
}

int Main(int argc, char** argv) {
  CLI::App app("YCSB workloads on stores other than Whale");
  Flags flags;
  flags.run.records = flags.run.operations = 100'000;
  flags.run.value_bytes = 100;
  flags.run.keys.table = ycsb::kDefaultTable;
  app.option_defaults()->always_capture_default();
  app.add_option("--store", flags.store)
      ->check(CLI::IsMember({"valkey", "redis", "etcd"}));
  app.add_option("--host", flags.redis.host)->check(CLI::ValidIPV4);
  app.add_option("--port", flags.redis.port,
                 "of the Redis primary, or of an etcd member (2379 for etcd)");
  app.add_option("--socket", flags.redis.socket_path,
                 "Unix socket of the store; replaces --host and --port");
  app.add_option("--wait", flags.redis.wait_replicas,
                 "replicas that must have a write before it counts");
  app.add_flag("--gather", flags.redis.gather,
               "one connection, one WAIT per batch of --pipeline writes");
  app.add_flag("--index", flags.redis.index,
               "Redis: keep the sorted set that scans need; for both phases");
  app.add_option("--phase", flags.phase)->check(CLI::IsMember({"load", "run"}));
  app.add_option("--workload", flags.workload, "as whale bench ycsb's");
  app.add_option("--distribution", flags.distribution);
  app.add_option("--table", flags.run.keys.table,
                 "the records are under the prefix ycsb/TABLE/");
  app.add_option("--records", flags.run.records)->check(CLI::PositiveNumber);
  CLI::Option* const operations =
      app.add_option("--operations", flags.run.operations);
  app.add_option("--seconds", flags.seconds, "length of the run phase")
      ->excludes(operations);
  app.add_option("--rate", flags.run.rate,
                 "operations per second; 0: as fast as possible")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--pipeline", flags.run.pipeline,
                 "operations in flight per thread; for Redis without --gather, "
                 "each on a connection of its own")
      ->check(CLI::Range(1, 4096));
  app.add_option("--threads", flags.run.threads, "each has its own connections")
      ->check(CLI::Range(1, 4096));
  app.add_option("--warmup-ms", flags.warmup_ms, "time that is not measured");
  app.add_option("--interval-ms", flags.interval_ms, "of the time series")
      ->check(CLI::PositiveNumber);
  app.add_option("--seed", flags.run.seed);
  app.add_option("--value-bytes", flags.run.value_bytes)
      ->check(CLI::Range(uint64_t{0}, uint64_t{kMaxValueBytes}));
  app.add_option("--json", flags.json_file, "- prints it");
  CLI11_PARSE(app, argc, argv);
  if (flags.store == "etcd" && app.count("--port") == 0) {
    flags.redis.port = 2379;
  }
  return Run(flags);
}

}  // namespace
}  // namespace whale::bench::peers

int main(int argc, char** argv) {
  return whale::bench::peers::Main(argc, argv);
}
