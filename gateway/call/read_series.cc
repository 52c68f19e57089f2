#include "gateway/call/read_series.h"

#include <algorithm>
#include <utility>

#include "common/check.h"
#include "common/inline.h"
#include "gateway/protocol/bulk_strings.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {

WHALE_INLINE bool ReadSeries::Suits(const Command& command) {
  return (command.flags & ~uint32_t{kOnString | kOnHeads | kPlain}) == kReads &&
         command.keys.first != 0 && command.keys.first == command.keys.last;
}

ReadSeries::ReadSeries(std::span<Call* const> calls, GiveBack give_back)
    : give_back_(std::move(give_back)),
      keyspace_(calls.front()->owner().keyspace()),
      shards_(keyspace_.placement().shards),
      in_flight_(calls.size()) {
  slots_.reserve(calls.size());
  for (Call* const call : calls) {
    WHALE_DCHECK(Suits(call->command()) && call->state().series == nullptr);
    call->state().series = this;
    call->state().series_index = static_cast<uint32_t>(slots_.size());
    slots_.push_back({call});
  }
}

// With a limit, because the memory for all the values may be missing.
void ReadSeries::Read(Call& call, Call::Answer answer) {
  const uint32_t index = call.state().series_index;
  slots_[index].answer = answer;
  call.store().GetInto(call.first_key(), this, index, kMaxShortValueBytes);
}

void ReadSeries::OnValue(uint32_t index, const client::ValueView& found) {
  const Slot& slot = slots_[index];
  if (slot.answer == &ReplyValue && !found.typed) {
    slot.call->reply().Bulk(found.value);
  } else {
    slot.call->AnswerFrom(Entry(ReadResultOf(found)), slot.answer);
  }
  slot.call->FinishRead(/*is_hit=*/true, {found.version, found.watermark});
}

void ReadSeries::OnAbsent(uint32_t index, const absl::Status& /*status*/,
                          uint64_t watermark) {
  const Slot& slot = slots_[index];
  slot.call->AnswerFrom(Entry(), slot.answer);
  slot.call->FinishRead(/*is_hit=*/false, ReadPlace::At(watermark));
}

void ReadSeries::OnNoValue(uint32_t index, const absl::Status& status) {
  slots_[index].call->FinishWithError(AsReadFailure(status));
}

void ReadSeries::OnTooLong(uint32_t index, size_t value_bytes) {
  Call& call = *slots_[index].call;
  if (!call.Hold(value_bytes)) return OnNoMemory(call);
  const RequestScope scope = call.Requests();
  call.store().GetInto(call.first_key(), this, index, kAnyLength);
}

void ReadSeries::OnReply(Call& call, bool is_hit, ReadPlace place) {
  Arrive(call, is_hit ? State::kHit : State::kMiss, place);
}

void ReadSeries::OnError(Call& call) { Arrive(call, State::kError, {}); }

// The call must not wait for memory here, since later calls may hold that
// memory until this one is finished.
void ReadSeries::OnNoMemory(Call& call) {
  call.owner().Drop(call);
  call.memory().Release();
  Arrive(call, State::kNoMemory, {});
}

bool ReadSeries::IsInOrder(const Slot& slot) const {
  if (slot.state == State::kError) return true;
  if (slot.state != State::kHit && slot.state != State::kMiss) return false;
  // After a split, the replies may be from different logs.
  return finished_ == 0 || (slot.place.watermark > newest_version_ &&
                            keyspace_.placement().shards == shards_);
}

void ReadSeries::Arrive(Call& call, State state, ReadPlace place) {
  Slot& arrived = slots_[call.state().series_index];
  WHALE_CHECK(arrived.call == &call && arrived.state == State::kWaits);
  arrived.state = state;
  arrived.place = place;
  // The end of the last call lets the owner drop this series.
  const std::shared_ptr<ReadSeries> self =
      --in_flight_ == 0 ? shared_from_this() : nullptr;
  while (finished_ < slots_.size() && IsInOrder(slots_[finished_])) {
    const Slot& slot = slots_[finished_++];
    newest_version_ = std::max(newest_version_, slot.place.version);
    if (slot.state != State::kError) {
      slot.call->CountLookup(slot.state == State::kHit);
    }
    slot.call->state().series = nullptr;
    slot.call->Finish();
  }
  if (self != nullptr && finished_ < slots_.size()) GiveBackRest();
}

void ReadSeries::GiveBackRest() {
  std::vector<Call*> rest;
  for (const Slot& slot : std::span(slots_).subspan(finished_)) {
    slot.call->state().series = nullptr;
    rest.push_back(slot.call);
  }
  // Beside busy writers, the rest of a long series could be read in vain again
  // and again.
  give_back_(rest,
             slots_[finished_].state == State::kNoMemory ? 1 : 2 * finished_);
}

}  // namespace whale::gateway
