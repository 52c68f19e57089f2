#include "bench/ycsb/core_workload.h"

#include <array>
#include <cstdint>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "bench/ycsb/property_reader.h"
#include "common/input_file.h"
#include "common/units.h"

namespace whale::bench::ycsb {
namespace {

constexpr uint64_t kMaxRecordCount = INT64_MAX;
constexpr uint64_t kMaxRunSeconds = 1'000'000'000;
constexpr uint64_t kMaxScanLength = 10'000'000;

void ReadCounts(PropertyReader& in, RunOptions* run) {
  run->records =
      in.Count("recordcount", 0, kMaxRecordCount).value_or(run->records);
  run->threads = static_cast<uint32_t>(
      in.Count("threadcount", 1, 1024).value_or(run->threads));
  if (const auto rate = in.Count("target", 0, 1'000'000'000)) {
    run->rate = static_cast<double>(*rate);
  }
  const uint64_t seconds =
      in.Count("maxexecutiontime", 0, kMaxRunSeconds).value_or(0);
  const auto operations = in.Count("operationcount", 0, kMaxRecordCount);
  run->max_time_ns = static_cast<int64_t>(seconds) * 1'000'000'000;
  if (operations == 0U || (!operations && seconds != 0)) {
    run->operations = kNoOperationLimit;
  } else {
    run->operations = operations.value_or(run->operations);
  }
}

void ReadRecords(PropertyReader& in, RunOptions* run) {
  RecordRange& range = run->range;
  range.first = in.Count("insertstart", 0, kMaxRecordCount).value_or(0);
  range.count = in.Count("insertcount", 1, kMaxRecordCount).value_or(0);
  if ((range.first != 0 && range.first >= run->records) ||
      range.first + range.count > run->records) {
    in.Fail({"insertstart", "insertcount"},
            absl::StrCat("the records from insertstart on, and insertcount of "
                         "them, must be among the ",
                         run->records, " of recordcount"));
  }
  run->keys.is_ordered =
      in.Choice("insertorder", {"hashed", "ordered"}) == "ordered";
  run->keys.table = in.Text("table").value_or(kDefaultTable);
  if (!IsTableName(run->keys.table)) return in.Fail({"table"}, kTableRule);
  const uint64_t max_digits = kMaxKeyBytes - 4 - run->keys.Prefix().size();
  run->keys.min_digits =
      static_cast<uint32_t>(in.Count("zeropadding", 0, max_digits).value_or(1));
}

void ReadMix(PropertyReader& in, Workload* workload) {
  const std::array<std::pair<const char*, double*>, 5> shares = {{
      {"readproportion", &workload->reads},
      {"updateproportion", &workload->updates},
      {"insertproportion", &workload->inserts},
      {"scanproportion", &workload->scans},
      {"readmodifywriteproportion", &workload->read_modify_writes},
  }};
  double sum = 0;
  for (const auto& [name, share] : shares) {
    *share = in.Number(name, 0, 1e9).value_or(*share);
    sum += *share;
  }
  if (sum == 0) {
    return in.Fail({"readproportion", "updateproportion", "scanproportion"},
                   "all proportions are 0; raise one");
  }
  for (const auto& entry : shares) *entry.second /= sum;
}

void ReadDistribution(PropertyReader& in, Workload* workload) {
  if (const auto name = in.Choice("requestdistribution",
                                  {"uniform", "zipfian", "latest", "hotspot",
                                   "sequential", "exponential"})) {
    workload->distribution = *ParseDistribution(*name);
  }
  const auto read = [&in](const char* name, double min, double max,
                          double* number) {
    *number = in.Number(name, min, max).value_or(*number);
  };
  read("hotspotdatafraction", 0, 1, &workload->hot_records);
  read("hotspotopnfraction", 0, 1, &workload->hot_operations);
  read("exponential.percentile", 0.001, 99.999, &workload->recent_percent);
  read("exponential.frac", 1e-9, 1000, &workload->recent_records);
}

void ReadScans(PropertyReader& in, Workload* workload) {
  workload->min_scan_length =
      in.Count("minscanlength", 1, kMaxScanLength).value_or(1);
  workload->max_scan_length = in.Count("maxscanlength", 1, kMaxScanLength)
                                  .value_or(workload->max_scan_length);
  if (workload->min_scan_length > workload->max_scan_length) {
    in.Fail({"minscanlength"}, absl::StrCat("it is above maxscanlength, ",
                                            workload->max_scan_length));
  }
  workload->has_skewed_scans =
      in.Choice("scanlengthdistribution", {"uniform", "zipfian"}) == "zipfian";
}

Lengths ReadFieldLengths(PropertyReader& in) {
  const uint64_t max = in.Count("fieldlength", 0, kMaxValueBytes).value_or(100);
  const uint64_t min =
      in.Count("minfieldlength", 0, kMaxValueBytes).value_or(1);
  const std::string kind =
      in.Choice("fieldlengthdistribution",
                {"constant", "uniform", "zipfian", "histogram"})
          .value_or("constant");
  if (kind == "histogram") {
    const std::string path =
        in.Text("fieldlengthhistogram").value_or("hist.txt");
    const absl::StatusOr<std::string> text = ReadText(path);
    absl::StatusOr<Lengths> lengths =
        text.ok() ? Lengths::FromHistogram(*text, path)
                  : absl::StatusOr<Lengths>(text.status());
    if (lengths.ok()) return *std::move(lengths);
    in.Fail({"fieldlengthhistogram", "fieldlengthdistribution"},
            std::string(lengths.status().message()));
  } else if (kind != "constant" && min > max) {
    in.Fail({"minfieldlength", "fieldlength"},
            "minfieldlength is above fieldlength");
  } else if (kind != "constant") {
    return kind == "uniform" ? Lengths(min, max) : Lengths::Skewed(min, max);
  }
  return {max, max};
}

void ReadFields(PropertyReader& in, RunOptions* run) {
  const uint64_t count = in.Count("fieldcount", 0, kMaxValueBytes).value_or(10);
  Lengths lengths = ReadFieldLengths(in);
  if (count != 0 && lengths.max() > kMaxValueBytes / count) {
    return in.Fail(
        {"fieldlength", "fieldcount", "fieldlengthhistogram"},
        absl::StrCat(count, " fields of ", lengths.max(),
                     " bytes are larger than a value may be (", kMaxValueBytes,
                     "); lower the count or the length"));
  }
  run->value_bytes = count * lengths.max();
  if (lengths.min() != lengths.max()) {
    run->fields = Fields{.count = count, .lengths = std::move(lengths)};
  }
}

const char* WhyNoEffect(const std::string& name) {
  if (name == "fieldnameprefix") return "fields have no names";
  if (absl::StartsWith(name, "core_workload_insertion_")) {
    return "the client retries until its --timeout, and the load continues "
           "after a failure";
  }
  if (name == "fieldlengthhistogram") {
    return "fieldlengthdistribution is not histogram";
  }
  if (name == "exportfile" || name == "exporter" || name == "measurementtype" ||
      name == "status.interval" || absl::StartsWith(name, "hdrhistogram.")) {
    return "this harness has no such property; use --json, or the Java YCSB "
           "with Whale's binding (docs/ycsb.md)";
  }
  return "this harness has no such property";
}

std::vector<std::string> WarningsOf(PropertyReader& in) {
  std::vector<std::string> warnings;
  for (const auto& [name, honoured] :
       {std::pair{"readallfields", true}, std::pair{"writeallfields", true},
        std::pair{"readallfieldsbyname", false}}) {
    if (in.Flag(name).value_or(honoured) != honoured) {
      warnings.push_back(absl::StrCat(
          in.Describe(name),
          ", which has no effect: a record is one value, which is read and "
          "written whole; for single fields, run the Java YCSB with Whale's "
          "binding (docs/ycsb.md)"));
    }
  }
  // Not their values: a workload file may have the password of another store.
  for (const auto& entry : in.unread()) {
    warnings.push_back(absl::StrCat(
        in.Locate(entry.first), " has no effect: ", WhyNoEffect(entry.first)));
  }
  return warnings;
}

}  // namespace

absl::StatusOr<CoreWorkload> ReadCoreWorkload(const Properties& properties,
                                              const RunOptions& base) {
  PropertyReader in(properties);
  CoreWorkload core{.run = base};
  const std::string name = in.Text("workload").value_or("core");  // of go-ycsb
  if (name != "core" && !absl::EndsWith(name, ".CoreWorkload")) {
    in.Fail({"workload"}, "only site.ycsb.workloads.CoreWorkload can be run");
  }
  ReadCounts(in, &core.run);
  ReadRecords(in, &core.run);
  ReadMix(in, &core.run.workload);
  if (core.run.records == 0 && core.run.workload.inserts != 1) {
    in.Fail({"recordcount"},
            "without records, only inserts can run; give at least 1");
  }
  ReadDistribution(in, &core.run.workload);
  ReadScans(in, &core.run.workload);
  ReadFields(in, &core.run);
  if (const std::optional<bool> runs = in.Flag("dotransactions")) {
    core.only_phase = *runs ? Phase::kRun : Phase::kLoad;
  }
  core.checks_integrity = in.Flag("dataintegrity").value_or(false);
  core.warnings = WarningsOf(in);
  if (!in.status().ok()) return in.status();
  return core;
}

}  // namespace whale::bench::ycsb
