// Gets that ask only for the heads of values (proto/get_bundle.h).
//
// They have their own bundler. In that of other gets, a mix of both kinds would
// close each other's bundles, and the sizes of one kind would mislead the
// other.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_CALLS_HEADS_H_
#define WHALE_CLIENT_CORE_CALLS_HEADS_H_

#include <cstdint>
#include <vector>

#include "client/base/call.h"
#include "client/base/read_sink.h"

namespace whale::client {

// Keeps the callbacks of heads, and takes their results from the bundler.
class HeadCalls final : public ReadSink {
 public:
  // Returns the index under which this sink expects the result.
  uint32_t Add(Done&& done);

 private:
  void OnValue(uint32_t index, const ValueView& found) override;
  void OnAbsent(uint32_t index, const absl::Status& not_found,
                uint64_t watermark) override;
  void OnNoValue(uint32_t index, const absl::Status& status) override;
  void End(uint32_t index, OperationResult&& result);

  std::vector<Done> calls_;
  std::vector<uint32_t> free_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_CALLS_HEADS_H_
