#include "tools/backup/files/receipt.h"

#include <nlohmann/json.hpp>

namespace whale::tools {
namespace {

std::vector<RefillReceipt> RefillsIn(const nlohmann::ordered_json& json) {
  std::vector<RefillReceipt> refills;
  if (!json.contains("refills")) return refills;
  for (const nlohmann::ordered_json& one : json.at("refills")) {
    const bool is_unsaved = one.value("only_unsaved", false);
    refills.push_back(
        {.loss = {.shard = one.at("shard"), .lsn = one.at("lsn")},
         .source = one.at("source"),
         .source_lsn = one.at("source_lsn"),
         .step = static_cast<RefillStep>(one.at("step").get<uint8_t>()),
         .may_be_stale = one.at("may_be_stale").get<bool>() && !is_unsaved,
         .is_unsaved = is_unsaved,
         .loss_mark = one.at("loss_mark"),
         .lost_values = one.at("lost_values")});
  }
  return refills;
}

}  // namespace

std::string ToText(const RestoreReceipt& receipt) {
  nlohmann::ordered_json json = {
      {"began_us", receipt.began_us},    {"finished", receipt.is_finished},
      {"source", receipt.source},        {"cluster", receipt.cluster},
      {"loss_mark", receipt.loss_mark},  {"lost_values", receipt.lost_values},
      {"overwrites", receipt.overwrites}};
  for (const RefillReceipt& refill : receipt.refills) {
    // An unsaved refill is stored as a special case of a stale one.
    json["refills"].push_back(
        {{"shard", refill.loss.shard},
         {"lsn", refill.loss.lsn},
         {"source", refill.source},
         {"source_lsn", refill.source_lsn},
         {"step", static_cast<uint8_t>(refill.step)},
         {"may_be_stale", refill.may_be_stale || refill.is_unsaved},
         {"only_unsaved", refill.is_unsaved && !refill.may_be_stale},
         {"loss_mark", refill.loss_mark},
         {"lost_values", refill.lost_values}});
  }
  return json.dump();
}

std::optional<RestoreReceipt> ParseReceipt(const std::string& text,
                                           const std::string& cluster) {
  try {
    const auto json = nlohmann::ordered_json::parse(text);
    if (json.at("cluster").get<std::string>() != cluster) return std::nullopt;
    return RestoreReceipt{.began_us = json.at("began_us"),
                          .is_finished = json.at("finished"),
                          .overwrites = json.value("overwrites", true),
                          .source = json.at("source"),
                          .cluster = cluster,
                          .loss_mark = json.at("loss_mark"),
                          .lost_values = json.at("lost_values"),
                          .refills = RefillsIn(json)};
  } catch (const nlohmann::ordered_json::exception&) {
    return std::nullopt;
  }
}

}  // namespace whale::tools
