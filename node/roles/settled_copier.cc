#include "node/roles/settled_copier.h"

#include <span>

#include "common/rare_branch.h"
#include "node/work_cookie.h"
#include "replica/settled_copy.h"

namespace whale::node {
namespace {

constexpr int64_t kAnswerNs = 100'000'000;
// The cleaner makes room meanwhile.
constexpr int64_t kLacksRoomNs = 1'000'000;

}  // namespace

void SettledCopier::SetSource(ServerId source) {
  if (source == source_) return;
  source_ = source;
  requests_ = 0;
  if (step_ != Step::kWaits) return;
  step_ = Step::kAsks;
  due_at_ns_ = 0;
}

bool SettledCopier::Turn() {
  if (!parts_.state->filling || step_ == Step::kReads ||
      parts_.runtime->now_ns < due_at_ns_) {
    return false;
  }
  if (step_ == Step::kLacksRoom) {
    Take();
    return true;
  }
  // No other copy of this shard asks in this turn.
  request_ = static_cast<uint32_t>(parts_.runtime->counters.turns);
  const wire::WantSettled message{
      .header = {.type = wire::PeerMessageType::kWantSettled,
                 .shard = parts_.state->shard.value(),
                 .count = request_,
                 .epoch = epoch_.value()},
      .below = parts_.state->filling->below.value(),
      .from = parts_.state->filling->at};
  parts_.peers->SendRepeated(source_, std::as_bytes(std::span(&message, 1)));
  step_ = Step::kWaits;
  ++requests_;
  due_at_ns_ = parts_.runtime->now_ns + kAnswerNs;
  return true;
}

int64_t SettledCopier::NextDeadlineNs() const {
  return parts_.state->filling && step_ != Step::kReads ? due_at_ns_
                                                        : INT64_MAX;
}

uint64_t SettledCopier::OnSettled(const wire::Settled& message) {
  // An earlier request may have been for another part of the log. And the
  // source has used the buffer again since. Earlier releases do not number
  // answers.
  const uint32_t request = message.header.count;
  const bool is_late = request != request_ && request != 0;
  if (!parts_.state->filling || step_ != Step::kWaits || is_late ||
      message.from != parts_.state->filling->at ||
      message.records.length_bytes > parts_.landing->hole_bytes()) {
    return 0;
  }
  next_ = message.next;
  bytes_ = message.records.length_bytes;
  if (bytes_ == 0) {
    Take();
    return 0;
  }
  const Peer* peer = parts_.peers->Find(source_);
  if (peer == nullptr || !peer->up()) return 0;  // asked again
  link_ = Link(parts_.runtime, peer->out_delivery);
  const bool posted = link_.Post([&](fabric::WorkRequest* out, size_t room) {
    if (room == 0) return size_t{0};
    const WorkCookie cookie{.kind = WorkKind::kSettledCopy,
                            .shard = parts_.state->shard,
                            .epoch_low = static_cast<uint32_t>(epoch_.value())};
    *out = {.opcode = fabric::Opcode::kRead,
            .signaled = true,
            .local = parts_.landing->hole(0),
            .length_bytes = static_cast<uint32_t>(bytes_),
            .remote_key = message.records.key,
            .remote_address = message.records.address,
            .cookie = cookie.Encode()};
    return size_t{1};
  });
  if (!posted) return 0;
  step_ = Step::kReads;
  posted_ns_ = parts_.runtime->now_ns;
  return bytes_;
}

void SettledCopier::OnCompletion(const fabric::Event& event) {
  if (step_ != Step::kReads || event.connection != link_.connection()) return;
  step_ = Step::kAsks;
  due_at_ns_ = 0;
  if (event.outcome != fabric::Outcome::kOk || !parts_.state->filling) return;
  parts_.runtime->link_load.OnCopyRead(source_, bytes_, posted_ns_,
                                       parts_.runtime->now_ns);
  Take();
}

void SettledCopier::OnConnectionLost(fabric::ConnectionId connection) {
  if (step_ != Step::kReads || connection != link_.connection()) return;
  step_ = Step::kAsks;
  due_at_ns_ = parts_.runtime->now_ns + kAnswerNs;
}

void SettledCopier::Take() {
  step_ = Step::kAsks;
  due_at_ns_ = 0;
  switch (replica::TakeCopy(std::span(parts_.landing->hole(0), bytes_),
                            parts_.state)) {
    case replica::CopyResult::kTaken:
      requests_ = 0;
      parts_.state->filling->at = next_;
      if (next_.part == wire::kCopyEnd) parts_.state->filling.reset();
      return;
    case replica::CopyResult::kDamaged:
      RareBranch<"learn: settled records came damaged">();
      due_at_ns_ = parts_.runtime->now_ns + kAnswerNs;
      return;
    case replica::CopyResult::kNoRoom:
      RareBranch<"learn: no slot for settled records">();
      step_ = Step::kLacksRoom;
      due_at_ns_ = parts_.runtime->now_ns + kLacksRoomNs;
      return;
  }
}

}  // namespace whale::node
