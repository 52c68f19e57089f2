#include "tools/bench/ycsb_workload.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::tools {
namespace {

namespace ycsb = bench::ycsb;

absl::StatusOr<ycsb::Properties> GivenProperties(
    const YcsbWorkloadFlags& flags) {
  ycsb::Properties properties;
  for (const std::string& path : flags.files) {
    WHALE_RETURN_IF_ERROR(ycsb::ReadProperties(path, &properties));
  }
  for (const std::string& argument : flags.properties) {
    WHALE_RETURN_IF_ERROR(ycsb::SetProperty(argument, &properties));
  }
  return properties;
}

// Each flag that was given takes the place of its property.
void OverrideByFlags(const YcsbWorkloadFlags& flags, const Options& options,
                     const ycsb::RunOptions& run,
                     ycsb::Properties* properties) {
  const auto set = [&](const char* flag, const char* name,
                       const absl::AlphaNum& value) {
    if (!options.Given(flag)) return;
    (*properties)[name] = {.value = absl::StrCat(value),
                           .where = absl::StrCat("--", flag)};
  };
  set("records", "recordcount", run.records);
  set("threads", "threadcount", run.threads);
  set("rate", "target", static_cast<uint64_t>(run.rate));
  if (!flags.distribution.empty()) {
    set("distribution", "requestdistribution", flags.distribution);
  }
  if (flags.value_bytes == 0) {
    set("field-count", "fieldcount", flags.field_count);
    set("field-length", "fieldlength", flags.field_length);
    return;
  }
  set("value-bytes", "fieldcount", 1);
  set("value-bytes", "fieldlength", flags.value_bytes);
  set("value-bytes", "fieldlengthdistribution", "constant");
}

}  // namespace

absl::StatusOr<ycsb::CoreWorkload> ResolveYcsbWorkload(
    const YcsbWorkloadFlags& flags, const Options& options,
    ycsb::RunOptions run, std::vector<std::string>* settings) {
  if (flags.value_bytes > kMaxValueBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("values of ", flags.value_bytes,
                     " bytes are larger than a value may be (", kMaxValueBytes,
                     "); lower --value-bytes"));
  }
  WHALE_ASSIGN_OR_RETURN(run.workload, ycsb::WorkloadByName(flags.workload));
  if (!flags.files.empty() && !options.Given("workload")) {
    run.workload = ycsb::kDefaultWorkload;
  }
  run.workload_files = absl::StrJoin(flags.files, ",");
  WHALE_ASSIGN_OR_RETURN(ycsb::Properties properties, GivenProperties(flags));
  for (const auto& [name, property] : properties) {
    settings->push_back(absl::StrCat(name, "=", property.value));
  }
  const size_t given = properties.size();
  OverrideByFlags(flags, options, run, &properties);
  WHALE_ASSIGN_OR_RETURN(ycsb::CoreWorkload core,
                         ycsb::ReadCoreWorkload(properties, run));
  if (!flags.files.empty() && !options.Given("workload") &&
      core.warnings.size() == given) {
    return absl::InvalidArgumentError(absl::StrCat(
        run.workload_files,
        " has no property of YCSB's core workload; is it a workload file? "
        "Its lines look like recordcount=1000"));
  }
  if (flags.files.empty() && !options.Given("workload") &&
      properties.contains("workload")) {
    core.warnings.emplace_back(
        "without -P, properties that are not given are those of --workload a: "
        "50 % reads, zipfian. YCSB's CoreWorkload has readproportion=0.95, "
        "updateproportion=0.05 and requestdistribution=uniform");
  }
  if (options.Given("operations")) {
    // Beside a time limit, 0 means no limit, as for the property. Without one,
    // the flag may ask for no operations, to run only --verify.
    const bool is_timed = run.operations == 0 && core.run.max_time_ns != 0;
    core.run.operations = is_timed ? ycsb::kNoOperationLimit : run.operations;
  }
  return core;
}

}  // namespace whale::tools
