// Reads of one client and group that are sent together, and still take effect
// in their order.
//
// The replicas may serve them in any order. But each reply is right at every
// place in the log between its version and its watermark. So a reply counts if
// its watermark is above the versions of all earlier replies. From the first
// one that is not, the calls are given back, and must read again.
//
// Thread-safety: none. Ownership: create it with std::make_shared, and keep it
// until each call is finished or given back.
#ifndef WHALE_GATEWAY_CALL_READ_SERIES_H_
#define WHALE_GATEWAY_CALL_READ_SERIES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/base/read_sink.h"
#include "gateway/call/call.h"

namespace whale::gateway {

class ReadSeries final : public client::ReadSink,
                         public std::enable_shared_from_this<ReadSeries> {
 public:
  // At most `max_calls` of them should be read together next.
  using GiveBack =
      absl::AnyInvocable<void(std::span<Call* const> calls, size_t max_calls)>;

  // Returns true if the command reads one key, and ends with Call::FinishRead.
  static bool Suits(const Command& command);

  // The calls belong to the series until they are finished or given back. The
  // caller must then dispatch each of them.
  ReadSeries(std::span<Call* const> calls, GiveBack give_back);

  // --- For its calls. Exactly one of the last three ends each read. ---
  void Read(Call& call, Call::Answer answer);
  void OnReply(Call& call, bool is_hit, ReadPlace place);
  // The call's reply, usually an error, does not depend on its key.
  void OnError(Call& call);
  void OnNoMemory(Call& call);

 private:
  enum class State : uint8_t { kWaits, kHit, kMiss, kError, kNoMemory };
  struct Slot {
    Call* call;
    Call::Answer answer = nullptr;
    ReadPlace place = {};
    State state = State::kWaits;
  };

  void OnValue(uint32_t index, const client::ValueView& found) override;
  void OnAbsent(uint32_t index, const absl::Status& status,
                uint64_t watermark) override;
  void OnNoValue(uint32_t index, const absl::Status& status) override;
  void OnTooLong(uint32_t index, size_t value_bytes) override;

  void Arrive(Call& call, State state, ReadPlace place);
  bool IsInOrder(const Slot& slot) const;
  void GiveBackRest();

  GiveBack give_back_;
  Keyspace& keyspace_;
  const uint32_t shards_;  // when the reads were sent
  std::vector<Slot> slots_;
  size_t in_flight_;
  size_t finished_ = 0;
  uint64_t newest_version_ = 0;  // of the finished calls
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_READ_SERIES_H_
