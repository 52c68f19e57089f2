// Takes the results of gets without a callback or a string for each.
#ifndef WHALE_CLIENT_BASE_READ_SINK_H_
#define WHALE_CLIENT_BASE_READ_SINK_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace whale::client {

// Valid during the call. The fields are those of OperationResult.
struct ValueView {
  std::string_view value;
  uint64_t version = 0;
  uint64_t lifetime_ms = 0;
  uint64_t expires_ms = 0;
  bool typed = false;
  uint32_t omitted_bytes = 0;
  std::string* owner = nullptr;  // of just this value, if any; may be taken
  uint64_t watermark = 0;
};

class ReadSink {
 public:
  // One of them is called for each get. An absent key is kNotFound.
  virtual void OnValue(uint32_t index, const ValueView& found) = 0;
  virtual void OnNoValue(uint32_t index, const absl::Status& status) = 0;
  // For sinks that need the commit watermark at which the key was absent.
  virtual void OnAbsent(uint32_t index, const absl::Status& not_found,
                        uint64_t /*watermark*/) {
    OnNoValue(index, not_found);
  }
  // Only for a get with a limit, which the value exceeds.
  virtual void OnTooLong(uint32_t index, size_t value_bytes) {
    OnNoValue(index, absl::ResourceExhaustedError(
                         "the value has " + std::to_string(value_bytes) +
                         " bytes, which is more than this get may fetch"));
  }

 protected:
  ~ReadSink() = default;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_READ_SINK_H_
