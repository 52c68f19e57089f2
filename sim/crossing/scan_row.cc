// The row of ordered scans. It pauses between calls, so that events fall in
// between.
#include "absl/strings/str_cat.h"
#include "sim/crossing/row.h"
#include "whale/scan.h"

namespace whale::sim::crossing {
namespace {

class ScanRow final : public Row {
 public:
  explicit ScanRow(Stage* stage) : Row(stage, "scan", 100 * kMillisecond) {}

 private:
  void Step() override {
    client().core()->Scan({.start = start_,
                           .prefix = kKeyPrefix,
                           .limit = 6 * stage().random().Below(4)},
                          kTimeoutNs,
                          [this](const absl::StatusOr<ScanResult>& result) {
                            if (result.ok()) Take(*result);
                            EndStep(result.status());
                          });
    client().Wake();
  }

  void Take(const ScanResult& result) {
    std::map<std::string, Found> found;
    for (const ScanEntry& entry : result.entries) {
      const bool ascends = found.empty() ? entry.key >= start_
                                         : entry.key > found.rbegin()->first;
      if (!ascends) Wrong(absl::StrCat(entry.key, " comes out of order"));
      found[entry.key] = NumberIn(entry.value);
    }
    for (const auto& [key, writes] : stage().ledger().writes()) {
      if (key >= start_ && (result.next.empty() || key < result.next)) {
        found.try_emplace(key);
      }
    }
    for (const auto& [key, state] : found) Check(key, state, span());
    start_ = result.next;
  }

  std::string start_;
};

}  // namespace

std::unique_ptr<Row> MakeScanRow(Stage* stage) {
  return std::make_unique<ScanRow>(stage);
}

}  // namespace whale::sim::crossing
