#include "bench/replication/json.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "bench/replication/methods.h"
#include "common/input_file.h"
#include "common/status_macros.h"
#include "common/version.h"

namespace whale::bench::replication {
namespace {

struct CostField {
  const char* name;
  int64_t sim::Costs::*value;
  int64_t min = 0;
};

constexpr int64_t kMaxCost = 1'000'000'000;
constexpr CostField kCostFields[] = {
    {"one_way_ns", &sim::Costs::one_way_ns, 1},
    {"flush_ns", &sim::Costs::flush_ns},
    {"post_ns", &sim::Costs::post_ns},
    {"further_request_ns", &sim::Costs::further_request_ns},
    {"poll_ns", &sim::Costs::poll_ns},
    {"message_ns", &sim::Costs::message_ns},
    {"request_ns", &sim::Costs::request_ns},
    {"reply_ns", &sim::Costs::reply_ns},
    {"apply_ns", &sim::Costs::apply_ns},
    {"write_back_ns", &sim::Costs::write_back_ns},
    {"fence_ns", &sim::Costs::fence_ns},
    {"link_bytes_per_us", &sim::Costs::link_bytes_per_us, 1},
    {"packet_header_bytes", &sim::Costs::packet_header_bytes},
    {"media_bytes_per_us", &sim::Costs::media_bytes_per_us, 1},
    {"media_queue_ns", &sim::Costs::media_queue_ns}};

nlohmann::ordered_json IfMeasured(double value) {
  if (value == 0) return nullptr;
  return value;
}

uint64_t MeasuredOperations(const Case& config, const Result& result) {
  if (config.seconds == 0) return config.operations;
  return std::llround(result.operations_per_second * result.elapsed_us / 1e6);
}

}  // namespace

nlohmann::ordered_json ToJson(const Case& config, const Result& result) {
  nlohmann::ordered_json json = {
      {"method", config.method},
      {"on", config.on},
      {"operations_per_second", result.operations_per_second},
      {"put_p50_us", IfMeasured(result.put_p50_us)},
      {"put_p99_us", IfMeasured(result.put_p99_us)},
      {"get_p50_us", IfMeasured(result.get_p50_us)},
      {"get_p99_us", IfMeasured(result.get_p99_us)},
      {"amplification", IfMeasured(result.amplification)},
      {"elapsed_us", result.elapsed_us},
      {"checked", config.is_checked},
      {"workload", config.workload},
      {"operations", MeasuredOperations(config, result)},
      {"value_bytes", config.value_bytes},
      {"keys", config.keys},
      {"clients", config.clients},
      {"replicas", config.replicas},
      {"workers", config.workers},
      {"shards", config.ShardsOfGroup() * config.workers},
      {"one_primary", config.has_one_primary},
      {"backup_pause_us", config.backup_pause_us},
      {"coalesces", config.coalesces},
      {"seed", config.seed}};
  if (config.method == "whale") {
    json["cluster_version"] = kReleaseVersions.newest;
    json["any_replica"] = !config.has_default_reads;
    json["waits_for_all"] = config.waits_for_all;
    json["mirrors"] = config.mirrors;
    json["window_bytes"] = config.window_bytes;
    json["by_value_max_bytes"] = config.ByValueMaxBytes();
  }
  if (HasPieces(config)) json["piece_bytes"] = config.piece_bytes;
  if (config.on == "sim") {
    json["receiver_flush"] = config.receiver_flushes;
    json["whole_slots"] = !config.packs_appends;
    for (const CostField& field : kCostFields) {
      json["costs"][field.name] = config.costs.*field.value;
    }
  }
  return json;
}

absl::StatusOr<sim::Costs> ReadCosts(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(const std::string text, ReadText(path));
  const auto json = nlohmann::ordered_json::parse(text, nullptr, false);
  if (!json.is_object()) {
    return absl::InvalidArgumentError(absl::StrCat(
        path,
        " is no JSON object; make it with bench/replication/calibrate.sh"));
  }
  sim::Costs costs;
  for (const auto& item : json.items()) {
    const auto* const field = std::ranges::find_if(
        kCostFields, [&](const CostField& f) { return item.key() == f.name; });
    if (field == std::end(kCostFields)) {
      return absl::InvalidArgumentError(
          absl::StrCat(path, ": there is no cost \"", item.key(),
                       "\"; sim/costs.h lists them"));
    }
    const nlohmann::ordered_json& value = item.value();
    if (!value.is_number_integer() || value < field->min || value > kMaxCost) {
      return absl::InvalidArgumentError(
          absl::StrCat(path, ": ", item.key(), " must be an integer from ",
                       field->min, " to ", kMaxCost));
    }
    costs.*field->value = value.get<int64_t>();
  }
  return costs;
}

}  // namespace whale::bench::replication
