// Reads the values of an MGET across groups, and replies with them in order.
// They are not of one moment.
//
// Thread-safety: none. Ownership: the call owns it, and uses it again.
#ifndef WHALE_GATEWAY_CALL_MGET_READS_H_
#define WHALE_GATEWAY_CALL_MGET_READS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/base/read_sink.h"
#include "gateway/protocol/bulk_strings.h"
#include "gateway/store/store.h"

namespace whale::gateway {

class Call;

inline constexpr size_t kMaxMGetBytes = 64 << 20;
inline constexpr char kMGetTooLong[] =
    "the values have more than 64 MiB together; get fewer at a time";

class MGetReads final : public client::ReadSink {
 public:
  explicit MGetReads(Call* call) : call_(*call) {}

  // Reads all arguments, and finishes or defers the call, later. Not on a
  // draft.
  static void Read(Call& call);

  void OnValue(uint32_t index, const client::ValueView& found) override;
  void OnAbsent(uint32_t index, const absl::Status& not_found,
                uint64_t watermark) override;
  void OnNoValue(uint32_t index, const absl::Status& status) override;
  void OnTooLong(uint32_t index, size_t value_bytes) override;

 private:
  struct Slot {
    BulkStrings::Place place;
    uint32_t held_bytes = 0;
    bool is_hit = false;
    bool is_long = false;  // its value is in `long_values_`
  };

  bool has_stopped() const { return is_deferred_ || !error_.ok(); }
  void Start();
  void Ask();
  // Returns false if the call has stopped, for this or another reason.
  bool Hold(Slot& slot, size_t bytes);
  void Arrive();
  void WriteReply();
  void Finish();

  Call& call_;
  bool is_deferred_ = false;
  absl::Status error_;
  std::vector<Slot> slots_;
  uint32_t asked_ = 0;
  uint32_t in_flight_ = 0;
  size_t value_bytes_ = 0;
  BulkStrings short_values_;
  std::map<uint32_t, std::string> long_values_;  // by index
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_MGET_READS_H_
