#include "primary/write_sequence.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <span>

#include "common/check.h"
#include "common/integer_text.h"
#include "logstore/record.h"
#include "proto/batch.h"
#include "proto/elements.h"

namespace whale::primary {

static_assert(wire::kInOrder == wire::kReturnOld);

bool WriteSequence::Resolve(ParsedBatch* batch, WriteChecks* checks) {
  const std::span<ParsedBatch::Member> members = batch->members();
  digits_.clear();
  // Each sum takes a byte of the reply, and the members must not see it move.
  digits_.reserve(std::min(members.size(), wire::kMaxSequenceReplyBytes));
  sums_.clear();
  observed_ = Lsn();
  size_t done = 0;
  for (; done < members.size(); ++done) {
    ParsedBatch::Member& member = members[done];
    if (member.write.type == wire::RequestType::kIncrement) {
      const Outcome outcome = Increment(&member, checks);
      if (outcome == Outcome::kMustWait) return false;
      if (outcome == Outcome::kStops) break;
    }
    if (member.previous != nullptr) member.previous->is_dropped = true;
  }
  for (ParsedBatch::Member& rest : members.subspan(done))
    rest.is_dropped = true;
  reply_.clear();
  wire::AppendVarint(done, &reply_);
  reply_.append(sums_);
  WHALE_CHECK(reply_.size() <= wire::kMaxSequenceReplyBytes);
  const auto first =
      std::ranges::find(members, false, &ParsedBatch::Member::is_dropped);
  if (first != members.end()) StoreReply(&*first);
  batch->Compact();
  return true;
}

WriteSequence::Outcome WriteSequence::Increment(ParsedBatch::Member* member,
                                                WriteChecks* checks) {
  Write& write = member->write;
  std::optional<int64_t> number = 0;
  if (const ParsedBatch::Member* const previous = member->previous) {
    number = ParseInteger(previous->write.value);
    write.lifetime_ms = previous->write.lifetime_ms;
    member->expiry = previous->expiry;
    member->has_expiry = previous->has_expiry;
  } else {
    const std::optional<WriteChecks::Observation> seen = checks->Observe(write);
    if (!seen) return Outcome::kMustWait;
    if (seen->missing != nullptr) return Outcome::kStops;
    observed_ = std::max(observed_, seen->state.observed);
    // At a second look, the key may have expired, and would lose its TTL.
    member->has_expiry = true;
    if (const logstore::RecordHeader* const old = seen->state.record) {
      if (logstore::IsTyped(*old)) return Outcome::kStops;
      number = ParseInteger(logstore::ValueOf(*old));
      member->expiry = logstore::ExpiryOf(*old);
    }
  }
  int64_t sum = 0;
  if (!number ||
      __builtin_add_overflow(*number, static_cast<int64_t>(write.argument),
                             &sum) ||
      wire::kMaxLengthBytes + sums_.size() +
              wire::VarintBytes(wire::ZigzagOf(sum)) >
          wire::kMaxSequenceReplyBytes) {
    return Outcome::kStops;
  }
  wire::AppendVarint(wire::ZigzagOf(sum), &sums_);
  WHALE_DCHECK(digits_.size() < digits_.capacity());
  Digits& digits = digits_.emplace_back();
  write.type = wire::RequestType::kPut;
  write.value = {
      digits.data(),
      std::to_chars(digits.data(), digits.data() + digits.size(), sum).ptr};
  return Outcome::kDone;
}

void WriteSequence::StoreReply(ParsedBatch::Member* first) {
  const auto reply_bytes = static_cast<uint32_t>(reply_.size());
  static_assert(sizeof(reply_bytes) == logstore::kAnswerLengthBytes);
  // Otherwise each of a server's shards could keep 4 MiB.
  if (first_value_.capacity() > 64 * kKiB) std::string().swap(first_value_);
  first_value_.assign(first->write.value);
  first_value_.append(reply_);
  first_value_.append(reinterpret_cast<const char*>(&reply_bytes),
                      sizeof(reply_bytes));
  first->write.value = first_value_;
  first->record_flags = logstore::kFlagAnswer;
}

}  // namespace whale::primary
