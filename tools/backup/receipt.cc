#include "tools/backup/receipt.h"

#include <nlohmann/json.hpp>

namespace whale::tools {

std::string ToText(const RestoreReceipt& receipt) {
  const nlohmann::ordered_json json = {
      {"began_us", receipt.began_us},   {"finished", receipt.is_finished},
      {"source", receipt.source},       {"cluster", receipt.cluster},
      {"loss_mark", receipt.loss_mark}, {"lost_values", receipt.lost_values}};
  return json.dump();
}

std::optional<RestoreReceipt> ParseReceipt(const std::string& text,
                                           const std::string& cluster) {
  try {
    const auto json = nlohmann::ordered_json::parse(text);
    if (json.at("cluster").get<std::string>() != cluster) return std::nullopt;
    return RestoreReceipt{.began_us = json.at("began_us"),
                          .is_finished = json.at("finished"),
                          .source = json.at("source"),
                          .cluster = cluster,
                          .loss_mark = json.at("loss_mark"),
                          .lost_values = json.at("lost_values")};
  } catch (const nlohmann::ordered_json::exception&) {
    return std::nullopt;
  }
}

}  // namespace whale::tools
