#include "bench/ycsb/report.h"

#include <iterator>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace whale::bench::ycsb {
namespace {

using Json = nlohmann::ordered_json;

struct Point {
  const char* text_name;
  const char* json_name;
  double percent;
};
constexpr Point kPoints[] = {
    {"50thPercentileLatency(us)", "p50_us", 50},
    {"95thPercentileLatency(us)", "p95_us", 95},
    {"99thPercentileLatency(us)", "p99_us", 99},
    {"99.9PercentileLatency(us)", "p99_9_us", 99.9},
};

double Us(double ns) { return ns / 1000; }

const char* PhaseName(Phase phase) {
  return phase == Phase::kLoad ? "load" : "run";
}

bool Used(const OperationStats& stats) {
  return stats.ok + stats.not_found + stats.failed > 0;
}

void AppendLatencies(std::string* out, const std::string& head,
                     const Histogram& latency) {
  absl::StrAppend(out, head, "Operations, ", latency.count(), "\n");
  const auto line = [&](const char* what, double ns) {
    absl::StrAppendFormat(out, "%s%s, %.2f\n", head, what, Us(ns));
  };
  line("AverageLatency(us)", latency.Mean());
  line("MinLatency(us)", static_cast<double>(latency.min()));
  line("MaxLatency(us)", static_cast<double>(latency.max()));
  for (const Point& point : kPoints) {
    line(point.text_name,
         static_cast<double>(latency.Percentile(point.percent)));
  }
}

// As in YCSB, all that did not succeed have a section of their own.
void AppendOperation(std::string* out, const std::string& name,
                     const OperationStats& stats) {
  const std::string head = absl::StrCat("[", name, "], ");
  AppendLatencies(out, head, stats.latency_ns);
  absl::StrAppend(out, head, "Return=OK, ", stats.ok, "\n");
  const auto others = [&](const char* what, uint64_t count) {
    if (count > 0) absl::StrAppend(out, head, what, count, "\n");
  };
  others("Return=NOT_FOUND, ", stats.not_found);
  others("Return=ERROR, ", stats.failed);
  others("Return=UNEXPECTED_STATE, ", stats.wrong_value);
  Histogram missed;
  stats.AddMissed(Miss::kNotFound, &missed);
  stats.AddMissed(Miss::kFailed, &missed);
  if (missed.count() == 0) return;
  AppendLatencies(out, absl::StrCat("[", name, "-FAILED], "), missed);
}

Json OperationJson(const OperationStats& stats) {
  Histogram latency = stats.latency_ns;
  stats.AddMissed(Miss::kNotFound, &latency);
  Json json = {{"ok", stats.ok},
               {"not_found", stats.not_found},
               {"failed", stats.failed},
               {"wrong_value", stats.wrong_value},
               {"mean_us", Us(latency.Mean())},
               {"min_us", Us(static_cast<double>(latency.min()))}};
  for (const Point& point : kPoints) {
    json[point.json_name] =
        Us(static_cast<double>(latency.Percentile(point.percent)));
  }
  json["max_us"] = Us(static_cast<double>(latency.max()));
  return json;
}

Json TrafficJson(const Traffic& traffic) {
  const Histogram& latency = traffic.latency_ns;
  Json json = {{"operations", latency.count()},
               {"failed", traffic.failed},
               {"read_bytes", traffic.read_bytes},
               {"written_bytes", traffic.written_bytes}};
  for (const Point& point : kPoints) {
    json[point.json_name] =
        Us(static_cast<double>(latency.Percentile(point.percent)));
  }
  json["max_us"] = Us(static_cast<double>(latency.max()));
  return json;
}

using TrafficByKind = std::map<OperationKind, Traffic>;

TrafficByKind TotalsOf(const PhaseResult& result) {
  TrafficByKind totals;
  for (const auto& [interval, by_kind] : result.series) {
    for (const auto& [kind, traffic] : by_kind) totals[kind].Merge(traffic);
  }
  return totals;
}

Traffic SumOf(const TrafficByKind& by_kind) {
  Traffic sum;
  for (const auto& [kind, traffic] : by_kind) sum.Merge(traffic);
  return sum;
}

// Each interval has an entry, and in it each kind of `totals`, so that an
// outage shows as zeros.
Json SeriesJson(const PhaseResult& result, const TrafficByKind& totals,
                int64_t interval_ns) {
  const uint64_t end =
      result.series.empty() ? 0 : result.series.rbegin()->first + 1;
  Json series = Json::array();
  for (uint64_t i = 0; i < end; ++i) {
    const auto found = result.series.find(i);
    TrafficByKind by_kind =
        found == result.series.end() ? TrafficByKind() : found->second;
    const double from_ms =
        static_cast<double>(i) * static_cast<double>(interval_ns) / 1e6;
    Json one = {
        {"from_ms", from_ms},
        {"unix_ms", result.start_unix_ms + static_cast<int64_t>(from_ms)}};
    one.update(TrafficJson(SumOf(by_kind)));
    for (const auto& [kind, total] : totals) {
      one["kinds"][std::string(OperationName(kind))] =
          TrafficJson(by_kind[kind]);
    }
    series.push_back(std::move(one));
  }
  return series;
}

// The settings of the workload that are in effect only with certain others.
Json ShapeJson(const RunOptions& options) {
  const Workload& workload = options.workload;
  Json json = {{"table", options.keys.table},
               {"insertorder", options.keys.is_ordered ? "ordered" : "hashed"},
               {"zeropadding", options.keys.min_digits},
               {"insertstart", options.range.first},
               {"insertcount", options.range.CountAmong(options.records)},
               {"fieldlengthdistribution",
                options.fields ? options.fields->lengths.name() : "constant"}};
  if (options.fields) {
    const Lengths& lengths = options.fields->lengths;
    json["fieldcount"] = options.fields->count;
    json["minfieldlength"] = lengths.min();
    json["fieldlength"] = lengths.max();
    if (!lengths.Weights().empty())
      json["fieldlengthhistogram"] = lengths.Weights();
  }
  if (workload.distribution == Distribution::kHotspot) {
    json["hotspotdatafraction"] = workload.hot_records;
    json["hotspotopnfraction"] = workload.hot_operations;
  }
  if (workload.distribution == Distribution::kExponential) {
    json["exponential.percentile"] = workload.recent_percent;
    json["exponential.frac"] = workload.recent_records;
  }
  if (workload.scans > 0) {
    json["minscanlength"] = workload.min_scan_length;
    json["maxscanlength"] = workload.max_scan_length;
    json["scanlengthdistribution"] =
        workload.has_skewed_scans ? "zipfian" : "uniform";
  }
  return json;
}

Json PhaseJson(const PhaseResult& result, int64_t interval_ns) {
  const TrafficByKind totals = TotalsOf(result);
  const Traffic sum = SumOf(totals);
  Json json = {{"phase", PhaseName(result.phase)},
               {"start_unix_ms", result.start_unix_ms},
               {"elapsed_ms", static_cast<double>(result.elapsed_ns) / 1e6},
               {"operations", result.operations},
               {"failed", result.failed},
               {"operations_per_second", result.throughput()},
               {"read_bytes", sum.read_bytes},
               {"written_bytes", sum.written_bytes},
               {"gave_up", result.gave_up}};
  for (int i = 0; i < kOperationKinds; ++i) {
    if (!Used(result.kinds[i])) continue;
    const auto kind = static_cast<OperationKind>(i);
    Json one = OperationJson(result.kinds[i]);
    const auto total = totals.find(kind);
    one["read_bytes"] = total == totals.end() ? 0 : total->second.read_bytes;
    one["written_bytes"] =
        total == totals.end() ? 0 : total->second.written_bytes;
    json["kinds"][std::string(OperationName(kind))] = std::move(one);
  }
  json["copies"] = Json::object();
  for (const auto& [number, writes] : result.copies) {
    json["copies"][std::to_string(number)] = writes;
  }
  if (result.primaries) {
    json["primaries"] = {{"written_bytes", result.primaries->written_bytes},
                         {"sent_bytes", result.primaries->sent_bytes}};
  }
  json["errors"] = result.errors;
  json["series"] = SeriesJson(result, totals, interval_ns);
  return json;
}

std::string OrUnknown(const std::string& text) {
  return text.empty() ? "unknown" : text;
}

}  // namespace

std::string ProgressLine(const Progress& progress) {
  const double rate = progress.recent_ns == 0
                          ? 0
                          : static_cast<double>(progress.recent_operations) *
                                1e9 / static_cast<double>(progress.recent_ns);
  const bool has_total = progress.total != kNoOperationLimit;
  std::string line = absl::StrFormat(
      "%s: %d s, %d%s operations, %.0f operations/s", PhaseName(progress.phase),
      progress.elapsed_ns / 1'000'000'000, progress.operations,
      has_total ? absl::StrCat(" of ", progress.total) : "", rate);
  if (rate >= 1 && has_total) {
    const double left = static_cast<double>(progress.total) -
                        static_cast<double>(progress.operations);
    absl::StrAppendFormat(&line, ", %.0f s to go", left / rate);
  }
  if (progress.failed > 0) {
    absl::StrAppend(&line, ", ", progress.failed,
                    " failed, the last: ", progress.error);
  }
  return line;
}

std::string TextSummary(const PhaseResult& result) {
  std::string out = absl::StrFormat(
      "[OVERALL], Phase, %s\n"
      "[OVERALL], RunTime(ms), %.0f\n"
      "[OVERALL], Throughput(ops/sec), %.2f\n",
      PhaseName(result.phase), static_cast<double>(result.elapsed_ns) / 1e6,
      result.throughput());
  for (int i = 0; i < kOperationKinds; ++i) {
    if (!Used(result.kinds[i])) continue;
    AppendOperation(&out,
                    std::string(OperationName(static_cast<OperationKind>(i))),
                    result.kinds[i]);
  }
  return out;
}

std::string JsonReport(const RunOptions& options,
                       const std::vector<PhaseResult>& phases,
                       const Circumstances& circumstances) {
  Json json;
  json["benchmark"] = "ycsb";
  const Workload& workload = options.workload;
  json["workload"] = options.workload_files.empty()
                         ? std::string(1, workload.letter)
                         : options.workload_files;
  json["proportions"] = {{"READ", workload.reads},
                         {"UPDATE", workload.updates},
                         {"INSERT", workload.inserts},
                         {"READ-MODIFY-WRITE", workload.read_modify_writes},
                         {"SCAN", workload.scans}};
  json["distribution"] =
      std::string(DistributionName(options.workload.distribution));
  json["records"] = options.records;
  json["operations"] =
      options.operations == kNoOperationLimit ? 0 : options.operations;
  json["max_time_ms"] = static_cast<double>(options.max_time_ns) / 1e6;
  json["processes"] = options.processes;
  json["threads"] = options.threads;
  json["pipeline"] = options.pipeline;
  json["rate"] = options.rate;
  json["warmup_ms"] = static_cast<double>(options.warmup_ns) / 1e6;
  json["interval_ms"] = static_cast<double>(options.interval_ns) / 1e6;
  json["value_bytes"] = options.value_bytes;
  json["seed"] = options.seed;
  json["properties"] = ShapeJson(options);
  json.update(Json::parse(circumstances.settings));
  json["commit"] = OrUnknown(circumstances.commit);
  json["host"] = OrUnknown(circumstances.host);
  json["client_hosts"] = circumstances.client_hosts;
  json["fabric"] = OrUnknown(circumstances.fabric);
  json["domain"] = OrUnknown(circumstances.domain);
  json["policy"] = OrUnknown(circumstances.policy);
  json["pinning"] = OrUnknown(circumstances.pinning);
  json["verified"] = OrUnknown(circumstances.verified);
  json["phases"] = Json::array();
  for (const PhaseResult& phase : phases) {
    json["phases"].push_back(PhaseJson(phase, options.interval_ns));
  }
  // Error texts may quote bytes that are no UTF-8.
  return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace whale::bench::ycsb
