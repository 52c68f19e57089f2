// Runs gets through the bundler, each with a callback as that of Core::Submit.
//
// Thread-safety: none. Ownership: it outlives the last step of the cores.
#ifndef WHALE_CLIENT_TESTING_GET_CALLS_H_
#define WHALE_CLIENT_TESTING_GET_CALLS_H_

#include <cstdint>
#include <map>
#include <utility>

#include "client/core/core.h"
#include "common/check.h"

namespace whale::client {

class GetCalls final : public ReadSink {
 public:
  void Start(Core* core, const Operation& get, Core::Done done,
             uint32_t max_value_bytes = 0) {
    calls_.emplace(next_, std::move(done));
    core->Get(get.key,
              {.timeout_ns = get.timeout_ns,
               .replica = get.replica,
               .read_level = get.read_level,
               .any_replica = get.any_replica},
              this, next_++, max_value_bytes);
  }
  // Values that came in the reply to a bundle.
  uint64_t bundled_values() const { return bundled_values_; }

  void OnValue(uint32_t index, const ValueView& found) override {
    if (found.owner == nullptr) ++bundled_values_;
    OperationResult result;
    TakeValue(found, &result);
    End(index, std::move(result));
  }
  void OnNoValue(uint32_t index, const absl::Status& status) override {
    End(index, {.status = status});
  }

 private:
  void End(uint32_t index, OperationResult&& result) {
    const auto call = calls_.extract(index);
    WHALE_CHECK_MSG(!call.empty(), "a get has a second result");
    call.mapped()(std::move(result));
  }

  std::map<uint32_t, Core::Done> calls_;
  uint32_t next_ = 0;
  uint64_t bundled_values_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_TESTING_GET_CALLS_H_
