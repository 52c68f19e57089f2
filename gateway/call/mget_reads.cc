#include "gateway/call/mget_reads.h"

#include <utility>

#include "common/check.h"
#include "gateway/call/call.h"

namespace whale::gateway {

void MGetReads::Read(Call& call) {
  std::shared_ptr<MGetReads>& reads = call.kept_mget();
  if (reads == nullptr) reads = std::make_shared<MGetReads>(&call);
  reads->Start();
}

void MGetReads::Start() {
  WHALE_CHECK(in_flight_ == 0 && call_.size() > 1);
  call_.KeepArguments();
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
  if (asked_ < slots_.size() && !has_stopped()) {
    call_.OnProgress();
    Ask();
  }
  if (in_flight_ == 0) Finish();
}

void MGetReads::OnValue(uint32_t index, const client::ValueView& found) {
  Slot& slot = slots_[index];
  slot.is_hit = true;
  if (found.typed) return Arrive();
  value_bytes_ += found.value.size();
  if (value_bytes_ > kMaxMGetBytes)
    error_.Update(absl::InvalidArgumentError(kMGetTooLong));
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
                         uint64_t /*watermark*/) {
  Arrive();
}

void MGetReads::OnNoValue(uint32_t /*index*/, const absl::Status& status) {
  error_.Update(AsReadFailure(status));
  Arrive();
}

void MGetReads::OnTooLong(uint32_t index, size_t value_bytes) {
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
  if (!has_stopped()) WriteReply();
  short_values_.Clear();
  long_values_.clear();
  if (slots_.size() > kMaxKeysInFlight) std::vector<Slot>().swap(slots_);
  if (!error_.ok()) return call_.FinishWithError(std::exchange(error_, {}));
  is_deferred_ ? call_.Defer() : call_.Finish();
}

}  // namespace whale::gateway
