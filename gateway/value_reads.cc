#include "gateway/value_reads.h"

#include <algorithm>
#include <charconv>
#include <cstring>

#include "gateway/call.h"
#include "gateway/command.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

constexpr size_t kMaxMGetBytes = 64 << 20;
constexpr size_t kMaxFramingBytes = 16;
constexpr size_t kKeptTextBytes = 4 * 1024;
constexpr size_t kMaxGuessedBytes = 32 * 1024;

}  // namespace

void ValueReads::Start(bool is_mget) {
  call_.KeepArguments();
  is_mget_ = is_mget;
  is_deferred_ = false;
  error_ = absl::OkStatus();
  slots_.assign(call_.size() - 1, Slot());
  asked_ = value_bytes_ = text_bytes_ = 0;
  Ask();
}

void ValueReads::Ask() {
  if (is_deferred_ || !error_.ok()) return;
  Store& store = call_.store();
  for (; asked_ < slots_.size() && in_flight_ < kMaxKeysInFlight; ++asked_) {
    ++in_flight_;
    store.GetInto(call_[asked_ + 1], this, asked_);
  }
}

inline char* ValueReads::Room(uint32_t index, size_t bytes) {
  if (text_capacity_ - text_bytes_ < bytes) [[unlikely]] {
    text_capacity_ =
        std::max({text_bytes_ + bytes, 2 * text_bytes_,
                  std::min(bytes * slots_.size(), kMaxGuessedBytes)});
    auto larger = std::make_unique_for_overwrite<char[]>(text_capacity_);
    std::copy_n(text_.get(), text_bytes_, larger.get());
    text_ = std::move(larger);
  }
  slots_[index].offset = static_cast<uint32_t>(text_bytes_);
  return text_.get() + text_bytes_;
}

void ValueReads::OnValue(uint32_t index, const client::ValueView& found) {
  Slot& slot = slots_[index];
  slot.is_hit = true;
  const size_t bytes = found.value.size();
  if (is_deferred_ || (found.typed && is_mget_)) return Arrive();
  if (found.typed) {
    Reply error;
    error.Error(kWrongType);
    slot.bytes = error.text().copy(Room(index, error.text().size()), SIZE_MAX);
  } else if ((value_bytes_ += bytes) > kMaxMGetBytes) {
    error_ = absl::InvalidArgumentError(
        "the values have more than 64 MiB together; get fewer at a time");
  } else if (!call_.Hold(bytes)) {
    is_deferred_ = true;
  } else {
    char* const begin = Room(index, bytes + kMaxFramingBytes);
    *begin = '$';
    char* out =
        std::to_chars(begin + 1, begin + 11, static_cast<uint32_t>(bytes)).ptr;
    std::memcpy(out, "\r\n", 2);
    out += 2 + found.value.copy(out + 2, bytes);
    std::memcpy(out, "\r\n", 2);
    slot.bytes = static_cast<uint32_t>(out + 2 - begin);
  }
  text_bytes_ += slot.bytes;
  Arrive();
}

void ValueReads::OnNoValue(uint32_t index, const absl::Status& status) {
  if (absl::IsNotFound(status)) return Arrive();
  if (is_mget_) {
    error_.Update(AsReadFailure(status));
  } else {
    Reply error;
    error.Error(AsReadFailure(status), /*is_write=*/false);
    text_bytes_ += slots_[index].bytes =
        error.text().copy(Room(index, error.text().size()), SIZE_MAX);
  }
  Arrive();
}

inline void ValueReads::Arrive() {
  --in_flight_;
  if (asked_ < slots_.size()) Ask();
  if (in_flight_ == 0) Finish();
}

void ValueReads::Finish() {
  const bool is_whole = !is_deferred_ && error_.ok();
  Reply& reply = call_.reply();
  if (is_whole) reply.Reserve(text_bytes_ + kMaxFramingBytes);
  if (is_whole && is_mget_) reply.Array(slots_.size());
  for (size_t i = 0; is_whole && i < slots_.size(); ++i) {
    const Slot& slot = slots_[i];
    const std::string_view text(text_.get() + slot.offset, slot.bytes);
    if (slot.is_hit || text.empty()) {
      call_.CountLookup(call_[i + 1], slot.is_hit);
    }
    if (text.empty()) {
      reply.Null();
    } else if (text[0] == '-' && i > 0) {
      // The session sees the first one when the call is finished.
      Reply error;
      error.Append(text);
      call_.session().OnError(call_, error);
      reply.Append(error);
    } else {
      reply.Append(text);
    }
  }
  if (text_capacity_ > kKeptTextBytes) {
    text_.reset();
    text_capacity_ = 0;
  }
  if (slots_.size() > kMaxKeysInFlight) std::vector<Slot>().swap(slots_);
  if (!error_.ok()) return call_.FinishWithError(error_);
  is_deferred_ ? call_.Defer() : call_.Finish();
}

}  // namespace whale::gateway
