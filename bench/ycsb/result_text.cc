#include "bench/ycsb/result_text.h"

#include <nlohmann/json.hpp>

namespace whale::bench::ycsb {
namespace {

using TextJson = nlohmann::json;  // report.cc has the ordered one

TextJson ToJson(const Histogram& histogram) {
  const Histogram::Sparse sparse = histogram.ToSparse();
  return {sparse.buckets, sparse.min, sparse.max, sparse.sum};
}

Histogram HistogramFrom(const TextJson& json) {
  Histogram::Sparse sparse;
  json.at(0).get_to(sparse.buckets);
  json.at(1).get_to(sparse.min);
  json.at(2).get_to(sparse.max);
  json.at(3).get_to(sparse.sum);
  return Histogram::FromSparse(sparse);
}

TextJson ToJson(const OperationStats& stats) {
  TextJson missed = TextJson::array();
  for (const auto& [miss, histogram] : stats.missed_latency_ns) {
    missed.push_back({static_cast<int>(miss), ToJson(histogram)});
  }
  return {ToJson(stats.latency_ns), stats.ok, stats.not_found, stats.failed,
          stats.wrong_value,        missed};
}

OperationStats StatsFrom(const TextJson& json) {
  OperationStats stats;
  stats.latency_ns = HistogramFrom(json.at(0));
  json.at(1).get_to(stats.ok);
  json.at(2).get_to(stats.not_found);
  json.at(3).get_to(stats.failed);
  json.at(4).get_to(stats.wrong_value);
  for (const TextJson& one : json.at(5)) {
    stats.missed_latency_ns.emplace(static_cast<Miss>(one.at(0).get<int>()),
                                    HistogramFrom(one.at(1)));
  }
  return stats;
}

PhaseResult ResultFrom(const TextJson& json) {
  PhaseResult result;
  result.phase = static_cast<Phase>(json.at("phase").get<int>());
  json.at("elapsed_ns").get_to(result.elapsed_ns);
  json.at("operations").get_to(result.operations);
  json.at("failed").get_to(result.failed);
  json.at("start_unix_ms").get_to(result.start_unix_ms);
  json.at("gave_up").get_to(result.gave_up);
  json.at("errors").get_to(result.errors);
  json.at("copies").get_to(result.copies);
  for (int i = 0; i < kOperationKinds; ++i) {
    result.kinds[i] = StatsFrom(json.at("kinds").at(i));
  }
  for (const TextJson& one : json.at("series")) {
    const auto kind =
        static_cast<OperationKind>(one.at(1).get<uint8_t>() % kOperationKinds);
    Traffic& traffic = result.series[one.at(0).get<uint64_t>()][kind];
    traffic.latency_ns = HistogramFrom(one.at(2));
    one.at(3).get_to(traffic.failed);
    one.at(4).get_to(traffic.read_bytes);
    one.at(5).get_to(traffic.written_bytes);
  }
  return result;
}

}  // namespace

std::string ResultToText(const PhaseResult& result) {
  TextJson json = {{"phase", static_cast<int>(result.phase)},
                   {"elapsed_ns", result.elapsed_ns},
                   {"operations", result.operations},
                   {"failed", result.failed},
                   {"start_unix_ms", result.start_unix_ms},
                   {"gave_up", result.gave_up},
                   {"errors", result.errors},
                   {"copies", result.copies},
                   {"kinds", TextJson::array()},
                   {"series", TextJson::array()}};
  for (const OperationStats& stats : result.kinds) {
    json["kinds"].push_back(ToJson(stats));
  }
  for (const auto& [interval, by_kind] : result.series) {
    for (const auto& [kind, traffic] : by_kind) {
      json["series"].push_back({interval, static_cast<int>(kind),
                                ToJson(traffic.latency_ns), traffic.failed,
                                traffic.read_bytes, traffic.written_bytes});
    }
  }
  return json.dump(-1, ' ', false, TextJson::error_handler_t::replace);
}

absl::StatusOr<PhaseResult> ResultFromText(const std::string& text) {
  const TextJson json =
      TextJson::parse(text, nullptr, /*allow_exceptions=*/false);
  try {
    return ResultFrom(json);
  } catch (const TextJson::exception& error) {
    return absl::InvalidArgumentError(error.what());
  }
}

}  // namespace whale::bench::ycsb
