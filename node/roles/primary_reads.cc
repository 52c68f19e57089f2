#include "node/roles/primary_reads.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "common/invariant.h"
#include "common/planted_bug.h"

namespace whale::node {

void PrimaryReads::Serve(const Get& get) {
  if (get.level == ReadLevel::kStale || parts_.gate->IsOpen()) {
    Answer(get);
  } else {
    AnswerOnceConfirmed(get);
  }
}

void PrimaryReads::AnswerOnceConfirmed(const Get& get) {
  // By then the message with the key is gone, and the record may have moved.
  parts_.gate->Await(
      {get.connection, wire::RequestType::kGet, get.tag},
      [this, again = Get(get), key = std::string(get.key)]() mutable {
        again.key = key;
        Answer(again);
      });
}

void PrimaryReads::Answer(const Get& get) {
  const replica::ReplicaState& state = *parts_.state;
  const logstore::RecordHeader* record = state.index.Find(get.hash, get.key);
  WHALE_INVARIANT(record == nullptr || Lsn(record->lsn) < state.committed);
  const replica::MissingValue* hiding =
      replica::FindHiding(state, get.hash, get.key, record);
  if (hiding != nullptr && hiding->expired) {
    parts_.answers->NotFound(get.connection, get.tag, state.committed);
  } else if (hiding != nullptr) {
    parts_.answers->Refuse(
        get.connection, wire::RequestType::kGet, get.tag,
        hiding->lost ? wire::Result::kDataLoss : wire::Result::kUnavailable,
        wire::Reason::kHole);
  } else if (record == nullptr || logstore::IsTombstone(*record)) {
    parts_.answers->NotFound(get.connection, get.tag, state.committed);
  } else if (logstore::ExpiryOf(*record) == 0 || !AnswerExpired(get, *record)) {
    parts_.answers->Found(get.connection, get.tag, get.buffer, *record,
                          state.committed);
  }
}

bool PrimaryReads::AnswerExpired(const Get& get,
                                 const logstore::RecordHeader& record) {
  const replica::ReplicaState& state = *parts_.state;
  const uint64_t expiry = logstore::ExpiryOf(record);
  if (expiry > std::max(parts_.NowMs(), state.time.ordered_ms())) return false;
  if (expiry <= state.time.committed_ms() || get.level == ReadLevel::kStale) {
    parts_.answers->NotFound(get.connection, get.tag, state.committed);
  } else if (const std::optional<Lsn> since = ordering_->ReachTime(expiry)) {
    for_time_.push_back({get, std::string(get.key), *since});
  } else if (Planted("expired-without-room")) {
    return false;
  } else {
    parts_.answers->Refuse(get.connection, wire::RequestType::kGet, get.tag,
                           wire::Result::kUnavailable,
                           wire::Reason::kWindowFull);
  }
  return true;
}

// The key is looked up again: a put of it may have been ordered before the time
// record, and then the key was never absent.
void PrimaryReads::ServeAfterTime() {
  std::vector<ForTime> waiting;
  std::swap(waiting, for_time_);
  for (ForTime& read : waiting) {
    if (read.record >= parts_.state->committed) {
      for_time_.push_back(std::move(read));
      continue;
    }
    read.get.key = read.key;
    Serve(read.get);
  }
}

void PrimaryReads::Stop() {
  for (const ForTime& read : for_time_) {
    parts_.answers->Refuse(read.get.connection, wire::RequestType::kGet,
                           read.get.tag, wire::Result::kWrongEpoch);
  }
  for_time_.clear();
}

void PrimaryReads::AnswerNoEffect(const primary::WaitingReply& reply) {
  if (parts_.gate->IsOpen()) {
    parts_.answers->Written(reply, 0);
    return;
  }
  parts_.gate->Await(
      {reply.connection, reply.type, reply.tag, wire::Result::kWrongEpoch},
      [answers = parts_.answers, reply] { answers->Written(reply, 0); });
}

}  // namespace whale::node
