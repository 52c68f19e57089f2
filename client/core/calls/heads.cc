#include "client/core/calls/heads.h"

#include <string>
#include <utility>

#include "common/check.h"

namespace whale::client {

uint32_t HeadCalls::Add(Done&& done) {
  WHALE_DCHECK(done != nullptr);
  if (free_.empty()) {
    free_.push_back(static_cast<uint32_t>(calls_.size()));
    calls_.emplace_back();
  }
  const uint32_t index = free_.back();
  free_.pop_back();
  calls_[index] = std::move(done);
  return index;
}

void HeadCalls::OnValue(uint32_t index, const ValueView& found) {
  End(index, {.value = std::string(found.value),
              .version = found.version,
              .omitted_bytes = found.omitted_bytes,
              .lifetime_ms = found.lifetime_ms,
              .expires_ms = found.expires_ms,
              .watermark = found.watermark,
              .typed = found.typed});
}

void HeadCalls::OnAbsent(uint32_t index, const absl::Status& not_found,
                         uint64_t watermark) {
  End(index, {.status = not_found, .watermark = watermark});
}

void HeadCalls::OnNoValue(uint32_t index, const absl::Status& status) {
  End(index, {.status = status});
}

// The callback may add calls, which moves the others.
void HeadCalls::End(uint32_t index, OperationResult&& result) {
  Done done = std::exchange(calls_[index], nullptr);
  WHALE_DCHECK(done != nullptr);
  free_.push_back(index);
  done(std::move(result));
}

}  // namespace whale::client
