#include "sim/clocks/counter_probe.h"

#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "proto/element_requests.h"

namespace whale::sim::clocks {

void CounterProbe::Increment() {
  const std::string_view words[] = {"visits", "1"};
  std::string edits;
  wire::AppendEdit(wire::CollectionType::kHash, wire::Edit::kIncrement, words,
                   &edits);
  ++max_count_;
  ++writing_;
  client_->Submit({.type = client::OperationType::kEdit,
                   .key = "counter",
                   .value = edits,
                   .timeout_ns = 60 * kSecond},
                  [this, before = counts_.empty() ? 0 : *counts_.rbegin()](
                      const client::OperationResult& result) {
                    --writing_;
                    Check(before, result);
                  });
}

void CounterProbe::Check(int64_t count_before,
                         const client::OperationResult& result) {
  if (absl::IsUnimplemented(result.status)) {
    --max_count_;
    client_->RequestMap(0);  // as the SDK's watch of the version would
  }
  if (!result.status.ok()) return;
  std::string_view reply = result.value;
  const int64_t count = wire::TakeEditNumber(&reply).value_or(0);
  if (count <= count_before || count > max_count_ ||
      !counts_.insert(count).second) {
    checker_->Complain(absl::StrCat("an edit has counted to ", count,
                                    ", instead of a new number from ",
                                    count_before + 1, " to ", max_count_));
  }
}

}  // namespace whale::sim::clocks
