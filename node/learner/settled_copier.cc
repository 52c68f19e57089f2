#include "node/learner/settled_copier.h"

#include <span>

#include "common/crc32c.h"
#include "common/rare_branch.h"
#include "node/base/work_cookie.h"
#include "replica/settled_copy.h"

namespace whale::node {
namespace {

// A request is repeated after this time and two round trips. That doubles with
// every few failures, in case the round trip is not known yet.
constexpr int64_t kAnswerNs = 100'000'000;
constexpr uint32_t kFailuresPerDoubling = 5;
// The cleaner makes room meanwhile.
constexpr int64_t kLacksRoomNs = 1'000'000;

}  // namespace

void SettledCopier::SetSource(ServerId source) {
  if (source == source_) return;
  source_ = source;
  requests_ = 0;
  has_replied_ = false;
  ask_at_ns_ = 0;
  for (Chunk& chunk : chunks_) {
    if (chunk.step == Step::kAsked) chunk = {};
  }
}

std::optional<size_t> SettledCopier::BufferToAsk() const {
  if (!parts_.state->filling || lacks_room_) return std::nullopt;
  if (Has(Step::kAsked)) return chunks_[0].step == Step::kAsked ? 0 : 1;
  if (!Has(Step::kFree)) return std::nullopt;
  const size_t buffer = chunks_[0].step == Step::kFree ? 0 : 1;
  const Chunk& other = chunks_[1 - buffer];
  const bool may_follow = has_replied_ &&
                          window_.bytes() > chain::CopyWindow::kMinBytes &&
                          other.from == parts_.state->filling->at &&
                          other.next.part != wire::kCopyEnd;
  if (other.step == Step::kFree || may_follow) return buffer;
  return std::nullopt;
}

bool SettledCopier::Turn() {
  const int64_t now_ns = parts_.runtime->now_ns;
  if (lacks_room_ && now_ns >= take_at_ns_) {
    TakeLanded();
    return true;
  }
  const std::optional<size_t> buffer = BufferToAsk();
  if (!buffer || now_ns < ask_at_ns_) return false;
  Ask(*buffer);
  return true;
}

void SettledCopier::Ask(size_t buffer) {
  const Runtime& runtime = *parts_.runtime;
  const Chunk& other = chunks_[1 - buffer];
  chunks_[buffer] = {.step = Step::kAsked,
                     .from = other.step == Step::kFree
                                 ? parts_.state->filling->at
                                 : other.next,
                     .since_ns = runtime.now_ns};
  // No other copy of this shard asks in this turn.
  request_ = static_cast<uint32_t>(runtime.counters.turns);
  const wire::WantSettled message{
      .header = {.type = wire::PeerMessageType::kWantSettled,
                 .chunk = wire::ChunkRequest{window_.bytes(), buffer}.Encode(),
                 .shard = parts_.state->shard.value(),
                 .count = request_,
                 .epoch = epoch_.value()},
      .below = parts_.state->filling->below.value(),
      .from = chunks_[buffer].from};
  parts_.peers->SendRepeated(source_, std::as_bytes(std::span(&message, 1)));
  const uint32_t doublings = std::min(requests_++ / kFailuresPerDoubling, 4U);
  ask_at_ns_ =
      runtime.now_ns + (kAnswerNs << doublings) +
      2 * std::max(reply_ns_, parts_.peers->RoundTripsTo(source_).recent_ns());
}

int64_t SettledCopier::NextDeadlineNs() const {
  if (lacks_room_) return take_at_ns_;
  return BufferToAsk() ? ask_at_ns_ : INT64_MAX;
}

uint64_t SettledCopier::OnSettled(const wire::Settled& message) {
  // An earlier request may have been for another part of the log. And the
  // source has used the buffer again since.
  const bool is_late = message.header.count != request_;
  const size_t buffer = chunks_[0].step == Step::kAsked ? 0 : 1;
  Chunk& chunk = chunks_[buffer];
  const uint64_t bytes = message.records.length_bytes;
  if (!parts_.state->filling || chunk.step != Step::kAsked || is_late ||
      message.from != chunk.from || bytes > parts_.landing->hole_bytes() ||
      (bytes > 0 && !PostRead(buffer, message.records))) {
    return 0;
  }
  reply_ns_ = parts_.runtime->now_ns - chunk.since_ns;
  has_replied_ = true;
  ask_at_ns_ = 0;
  chunk.step = bytes == 0 ? Step::kLanded : Step::kReads;
  chunk.next = message.next;
  chunk.bytes = bytes;
  chunk.checksum = message.checksum;
  chunk.since_ns = parts_.runtime->now_ns;
  if (bytes == 0) TakeLanded();
  return bytes;
}

bool SettledCopier::PostRead(size_t buffer, const wire::BufferGrant& records) {
  const Peer* peer = parts_.peers->Find(source_);
  if (peer == nullptr || !peer->up()) return false;
  const WorkCookie cookie{.kind = WorkKind::kSettledCopy,
                          .shard = parts_.state->shard,
                          .index = static_cast<uint8_t>(buffer),
                          .epoch_low = static_cast<uint32_t>(epoch_.value())};
  const fabric::WorkRequest read{
      .opcode = fabric::Opcode::kRead,
      .signaled = true,
      .local = parts_.landing->hole(buffer),
      .length_bytes = static_cast<uint32_t>(records.length_bytes),
      .remote_key = records.key,
      .remote_address = records.address,
      .cookie = cookie.Encode()};
  chunks_[buffer].connection = peer->out_delivery;
  return parts_.runtime->fabric->Post(peer->out_delivery,
                                      std::span(&read, 1)) ==
         fabric::PostResult::kOk;
}

void SettledCopier::OnCompletion(size_t buffer, const fabric::Event& event) {
  Chunk& chunk = chunks_[buffer];
  if (chunk.step != Step::kReads || event.connection != chunk.connection)
    return;
  if (event.outcome == fabric::Outcome::kOk) {
    const int64_t now_ns = parts_.runtime->now_ns;
    parts_.runtime->link_load.OnCopyRead(source_, chunk.bytes, chunk.since_ns,
                                         now_ns);
    window_.OnRead(
        {.in_flight_bytes = chunk.bytes,
         .took_ns = now_ns - chunk.since_ns,
         .round_trip_ns = parts_.peers->RoundTripsTo(source_).base_ns(),
         .bytes_per_second = parts_.wanted->policy().copy_bytes_per_second()});
    chunk.step = Step::kLanded;
  } else {
    chunk = {};
  }
  TakeLanded();
}

void SettledCopier::OnConnectionLost(fabric::ConnectionId connection) {
  for (Chunk& chunk : chunks_) {
    if (chunk.step != Step::kReads || connection != chunk.connection) continue;
    chunk = {};
    ask_at_ns_ = parts_.runtime->now_ns + kAnswerNs;
    TakeLanded();
  }
}

// In the order of the copy. A chunk whose predecessor has failed is dropped.
void SettledCopier::TakeLanded() {
  const auto& filling = parts_.state->filling;
  lacks_room_ = false;
  for (const size_t buffer : {0, 1, 0}) {
    const Chunk& chunk = chunks_[buffer];
    if (filling && chunk.step == Step::kLanded && chunk.from == filling->at)
      Take(buffer);
    if (lacks_room_) return;
  }
  if (Has(Step::kReads)) return;
  for (Chunk& chunk : chunks_) {
    if (chunk.step == Step::kLanded) chunk = {};
  }
}

void SettledCopier::Take(size_t buffer) {
  Chunk& chunk = chunks_[buffer];
  const std::span records(parts_.landing->hole(buffer), chunk.bytes);
  const bool is_intact =
      chunk.checksum == ExtendCrc32c(0, records.data(), records.size());
  switch (is_intact ? replica::TakeCopy(records, parts_.state)
                    : replica::CopyResult::kDamaged) {
    case replica::CopyResult::kTaken:
      requests_ = 0;
      parts_.state->filling->at = chunk.next;
      if (chunk.next.part == wire::kCopyEnd) replica::FinishCopy(parts_.state);
      break;
    case replica::CopyResult::kDamaged:
      RareBranch<"learn: settled records came damaged">();
      ask_at_ns_ = parts_.runtime->now_ns + kAnswerNs;
      break;
    case replica::CopyResult::kNoRoom:
      RareBranch<"learn: no slot for settled records">();
      lacks_room_ = true;
      take_at_ns_ = parts_.runtime->now_ns + kLacksRoomNs;
      return;
  }
  chunk = {};
}

}  // namespace whale::node
