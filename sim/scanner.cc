#include "sim/scanner.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/key_order.h"
#include "sim/network/page_timeout.h"

namespace whale::sim {

void Scanner::After(int64_t max_ns) {
  const auto pause = static_cast<int64_t>(random_.Below(max_ns));
  cluster_->world().After(pause, [this, alive = alive_] {
    if (*alive) Ask();
  });
}

void Scanner::DrawRange() {
  const std::vector<std::string>& keys = workload_->keys();
  const auto bound = [&](double chance) {
    return random_.Chance(chance) ? keys[random_.Below(keys.size())] : "";
  };
  options_ = {.start = bound(0.3),
              .end = bound(0.3),
              .prefix = bound(0.3).substr(0, 1 + random_.Below(4)),
              .keys_only = random_.Chance(0.2)};
  if (!IsBeforeEnd(options_.start, options_.end)) {
    std::swap(options_.start, options_.end);
  }
}

void Scanner::Ask() {
  if (client_ == nullptr || random_.Chance(0.02)) {
    client_ = cluster_->AddClient();
  }
  options_.limit = random_.Chance(0.3) ? 0 : 1 + random_.Below(8);
  client_->core()->Scan(options_, PageTimeoutNs(*cluster_),
                        [this, invoked = workload_->Stamp(), alive = alive_](
                            const absl::StatusOr<ScanResult>& result) {
                          if (*alive) Take(invoked, result);
                        });
  client_->Wake();
}

void Scanner::Take(int64_t invoked, const absl::StatusOr<ScanResult>& result) {
  if (!result.ok()) {
    refusal_ = std::string(result.status().message());
    return After(kMaxPauseNs);
  }
  checkers::Scan scan{.start = std::max(options_.start, options_.prefix),
                      .end = AfterPrefix(options_.prefix),
                      .next = result->next,
                      .limit = options_.limit,
                      .invoked = invoked,
                      .answered = workload_->Stamp()};
  if (!options_.end.empty() && IsBeforeEnd(options_.end, scan.end)) {
    scan.end = options_.end;
  }
  for (const ScanEntry& entry : result->entries) {
    scan.entries.push_back({.key = entry.key, .version = entry.version});
    if (!options_.keys_only) {
      scan.entries.back().value = NameOfValue(entry.value);
    }
  }
  cluster_->world().Note(scan.entries.size(), scans_.size());
  scans_.push_back(std::move(scan));
  options_.start = result->next;
  if (!options_.start.empty()) return After(kMaxPauseNs / 4);
  DrawRange();
  After(kMaxPauseNs);
}

checkers::Verdict Scanner::AddTo(checkers::History* history) const {
  std::map<std::string, std::string> names;
  for (const std::string& key : workload_->keys()) names[key] = NameOfKey(key);
  return checkers::AddScans(scans_, names, history);
}

}  // namespace whale::sim
