// Reads the values of an MGET across groups, or of a run of GETs, and writes
// them in their order.
//
// GETs that follow each other in a pipeline are one call, whose arguments are
// all their keys. Each has its own reply, and its own error.
//
// Thread-safety: none. Ownership: the call owns it, and uses it again.
#ifndef WHALE_GATEWAY_VALUE_READS_H_
#define WHALE_GATEWAY_VALUE_READS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "client/read_sink.h"

namespace whale::gateway {

class Call;

class ValueReads final : public client::ReadSink {
 public:
  // As many values of the largest size as an MGET may return.
  static constexpr size_t kMaxGetsInRun = 16;

  explicit ValueReads(Call* call) : call_(*call) {}

  // Finishes or defers the call, later.
  void Start(bool is_mget);
  void OnValue(uint32_t index, const client::ValueView& found) override;
  void OnNoValue(uint32_t index, const absl::Status& status) override;

 private:
  struct Slot {
    uint32_t offset = 0;  // of its reply in `text_`
    uint32_t bytes = 0;   // 0: it is null
    bool is_hit = false;
  };

  void Ask();
  // Returns where the slot's reply goes.
  char* Room(uint32_t index, size_t bytes);
  void Arrive();
  void Finish();

  Call& call_;
  bool is_mget_ = false;
  bool is_deferred_ = false;
  absl::Status error_;  // of an MGET
  std::vector<Slot> slots_;
  uint32_t asked_ = 0;
  uint32_t in_flight_ = 0;
  size_t value_bytes_ = 0;
  std::unique_ptr<char[]> text_;  // replies in the order of their arrival
  size_t text_bytes_ = 0;
  size_t text_capacity_ = 0;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_VALUE_READS_H_
