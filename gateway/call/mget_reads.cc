#include "gateway/call/mget_reads.h"

#include <algorithm>
#include <utility>

#include "common/check.h"
#include "gateway/call/call.h"

namespace whale::gateway {

MGetReads& MGetReads::Of(Call& call) {
  std::shared_ptr<MGetReads>& reads = call.kept_mget();
  if (reads == nullptr) reads = std::make_shared<MGetReads>(&call);
  return *reads;
}

void MGetReads::Read(Call& call) { Of(call).Start(/*fallback=*/nullptr); }

void MGetReads::ReadAtomically(Call& call, void (*fallback)(Call&)) {
  WHALE_DCHECK(call.owner().keyspace().placement().shards == 1);
  Of(call).Start(fallback);
}

void MGetReads::Start(void (*fallback)(Call&)) {
  WHALE_CHECK(in_flight_ == 0 && call_.size() > 1);
  call_.KeepArguments();
  fallback_ = fallback;
  common_ = {.watermark = UINT64_MAX};
  is_deferred_ = false;
  slots_.assign(call_.size() - 1, Slot());
  asked_ = 0;
  value_bytes_ = 0;
  Ask();
}

void MGetReads::Ask() {
  const RequestScope scope = call_.Requests();
  Store& store = call_.store();
  for (; asked_ < slots_.size() && in_flight_ < kMaxKeysInFlight; ++asked_) {
    ++in_flight_;
    store.GetInto(call_[asked_ + 1], this, asked_, kMaxShortValueBytes);
  }
}

// A deferred call goes on counting, so that it waits for all that it needs.
inline bool MGetReads::Hold(Slot& slot, size_t bytes) {
  if (bytes > slot.held_bytes) {
    is_deferred_ |= !call_.Hold(bytes - slot.held_bytes);
    slot.held_bytes = static_cast<uint32_t>(bytes);
  }
  return !has_stopped();
}

inline void MGetReads::Arrive() {
  --in_flight_;
  if (asked_ < slots_.size()) {
    // The fallback reads all keys again, so further ones would be in vain.
    is_deferred_ |=
        fallback_ != nullptr && common_.version >= common_.watermark;
    if (!has_stopped()) {
      call_.OnProgress();
      Ask();
    }
  }
  if (in_flight_ == 0) Finish();
}

inline void MGetReads::NotePlace(ReadPlace place) {
  common_ = {std::max(common_.version, place.version),
             std::min(common_.watermark, place.watermark)};
}

// After a split, the replies may be from different logs.
bool MGetReads::IsOfOneMoment() const {
  return common_.version < common_.watermark &&
         call_.owner().keyspace().placement().shards == 1;
}

void MGetReads::OnValue(uint32_t index, const client::ValueView& found) {
  NotePlace({found.version, found.watermark});
  Slot& slot = slots_[index];
  slot.is_hit = true;
  if (found.typed) return Arrive();
  value_bytes_ += found.value.size();
  if (value_bytes_ > kMaxMGetBytes) {
    is_deferred_ = true;  // a fallback has its own limits and errors
    if (fallback_ == nullptr)
      error_.Update(absl::InvalidArgumentError(kMGetTooLong));
  }
  if (!Hold(slot, found.value.size())) return Arrive();
  slot.is_long = found.value.size() > kMaxShortValueBytes;
  if (slot.is_long) {
    long_values_[index] = found.owner != nullptr ? std::move(*found.owner)
                                                 : std::string(found.value);
  } else {
    slot.place = short_values_.Add(found.value, slots_.size());
  }
  Arrive();
}

void MGetReads::OnAbsent(uint32_t /*index*/, const absl::Status& /*not_found*/,
                         uint64_t watermark) {
  NotePlace(ReadPlace::At(watermark));
  Arrive();
}

void MGetReads::OnNoValue(uint32_t /*index*/, const absl::Status& status) {
  error_.Update(AsReadFailure(status));
  Arrive();
}

void MGetReads::OnTooLong(uint32_t index, size_t value_bytes) {
  // A second fetch would often be of another moment.
  is_deferred_ |= fallback_ != nullptr;
  if (!Hold(slots_[index], value_bytes)) return Arrive();
  const RequestScope scope = call_.Requests();
  call_.store().GetInto(call_[index + 1], this, index, kAnyLength);
}

void MGetReads::WriteReply() {
  Reply& reply = call_.reply();
  reply.Reserve(value_bytes_ + call_.size() * BulkStrings::kMaxFramingBytes);
  reply.Array(slots_.size());
  for (uint32_t i = 0; i < slots_.size(); ++i) {
    call_.CountLookup(slots_[i].is_hit);
    if (slots_[i].is_long) {
      reply.Bulk(long_values_.extract(i).mapped());
    } else {
      short_values_.AppendTo(reply, slots_[i].place);
    }
  }
}

void MGetReads::Finish() {
  is_deferred_ |= fallback_ != nullptr && !IsOfOneMoment();
  if (!has_stopped()) WriteReply();
  short_values_.Clear();
  long_values_.clear();
  if (slots_.size() > kMaxKeysInFlight) std::vector<Slot>().swap(slots_);
  if (!error_.ok()) return call_.FinishWithError(std::exchange(error_, {}));
  if (!is_deferred_) return call_.Finish();
  if (fallback_ == nullptr) return call_.Defer();
  call_.owner().Drop(call_);
  call_.memory().Release();
  fallback_(call_);
}

}  // namespace whale::gateway
