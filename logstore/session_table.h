// The exactly-once state of one shard: which requests of which sessions have
// been carried out, and with what outcome (protocol, section 9; RIFL, Lee et
// al., SOSP 2015).
//
// Derived from the log, so every replica has it and recovery rebuilds it: fed
// with session-open and session-end records and with every record that carries
// a request. An outcome is the LSN of its record: the version of a put, the
// tombstone's LSN of a delete. Per session the newest `window` requests are
// kept, in an array by request number. A request is only the retry of one that
// has the same stamp, too (proto/copies.h).
//
// Thread-safety: none. Iteration order depends only on the calls made.
#ifndef WHALE_LOGSTORE_SESSION_TABLE_H_
#define WHALE_LOGSTORE_SESSION_TABLE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/ids.h"
#include "proto/copies.h"
#include "proto/wire.h"

namespace whale::logstore {

class SessionTable {
 public:
  enum class Answer : uint8_t {
    kUnknownSession,  // never opened, or ended: refuse
    kNew,             // not carried out yet
    kDuplicate,       // carried out; `lsn` is the outcome
    // The client has its answer or has given up, or a copy of the client has
    // used the number.
    kTooOld,
  };
  struct Found {
    Answer answer = Answer::kUnknownSession;
    Lsn lsn;
  };

  // `window`: a power of two.
  explicit SessionTable(uint64_t window = wire::kSessionWindow);
  SessionTable(const SessionTable&) = delete;
  SessionTable& operator=(const SessionTable&) = delete;

  // The session-open record at `lsn`. Open already: only counts as activity.
  void Open(SessionId session, Lsn lsn, int64_t now_ns = 0);
  // The session-end record at `lsn`. From now on the session is unknown; its
  // outcomes are kept until Release, because a cut may undo the end.
  void End(SessionId session, Lsn lsn);

  Found Lookup(SessionId session, RequestNumber request) const;
  // The record at `lsn` carries this request. Of an unknown session, or too
  // old: ignored. `unsettled`: as in wire::Request; what is older is forgotten.
  void Record(SessionId session, RequestNumber request, Lsn lsn,
              uint64_t unsettled = wire::kSessionWindow - 1);
  // Requests with lower numbers are too old. REQUIRES for both: the table has
  // the session.
  uint32_t OldestOf(SessionId session) const {
    return wire::NumberOf(Find(session)->oldest);
  }
  void ForgetBelow(SessionId session, uint32_t oldest);

  // A cut: what records at or above `from` did vanishes. What an outcome had
  // replaced is a window older and need not come back.
  void Undo(Lsn from);
  // No cut will come below `committed`: sessions ended below it are dropped.
  // Returns true if there may have been any.
  bool Release(Lsn committed);

  // --- Expiry; the caller decides when a session has been idle too long ---
  void Touch(SessionId session, int64_t now_ns) {
    if (Session* found = Find(session); found != nullptr) {
      found->active_ns = std::max(found->active_ns, now_ns);
    }
  }
  void TouchAll(int64_t now_ns);
  // Calls `visit(SessionId, int64_t last_activity_ns)` for open sessions. The
  // table must not change meanwhile.
  template <typename Visitor>
  void ForEachOpen(Visitor&& visit) const {
    for (const auto& [id, state] : sessions_) {
      if (!state.ended()) visit(SessionId(id), state.active_ns);
    }
  }
  // Calls `visit(SessionId, RequestNumber, Lsn)` for every outcome kept of
  // open sessions.
  template <typename Visitor>
  void ForEachOutcome(Visitor&& visit) const;
  // Calls `visit(RequestNumber, Lsn)` for every outcome kept of the session,
  // the oldest request first. REQUIRES: the table has the session.
  template <typename Visitor>
  void ForEachOutcomeOf(SessionId session, Visitor&& visit) const {
    VisitOutcomes(*Find(session), visit);
  }
  // Calls `visit(SessionId)` for all sessions, those that have ended too.
  template <typename Visitor>
  void ForEach(Visitor&& visit) const {
    for (const auto& [id, state] : sessions_) visit(SessionId(id));
  }
  // Returns true if records below `lsn` opened the session and did not end it.
  bool ExistedBelow(SessionId session, Lsn lsn) const {
    const Session* found = Find(session);
    return found != nullptr && found->opened < lsn &&
           (!found->ended() || found->ended_at >= lsn);
  }

  bool IsOpen(SessionId session) const;
  // The session-open record's LSN. REQUIRES: the table has the session.
  Lsn OpenedAt(SessionId session) const;
  size_t size() const { return sessions_.size() - ended_; }  // open ones
  // Those of the client that this session belongs to (wire::ClientOf).
  uint32_t OpenOfClient(SessionId session) const;
  size_t memory_bytes() const;
  void Clear();

 private:
  struct Session {
    Lsn opened;
    Lsn ended_at;  // 0: open
    int64_t active_ns = 0;
    uint64_t newest = 0;  // request number
    uint64_t oldest = 1;  // request number that may still be asked for
    // LSN of request r at r mod size, 0: not carried out. Grows with `newest`
    // up to the window; holds requests above newest - size only.
    std::vector<uint64_t> outcomes;
    std::vector<uint32_t> stamps;  // of these requests

    bool ended() const { return ended_at != Lsn(); }
  };

  template <typename Visitor>
  static void VisitOutcomes(const Session& state, Visitor&& visit);
  const Session* Find(SessionId session) const {
    return session == last_id_ && last_ != nullptr ? last_ : FindOther(session);
  }
  const Session* FindOther(SessionId session) const;
  Session* Find(SessionId session) {
    return const_cast<Session*>(std::as_const(*this).Find(session));
  }
  void Advance(Session& session, uint64_t request) const;
  void CountOpened(uint64_t session) {
    ++open_by_client_[wire::ClientOf(session)];
  }
  void CountClosed(uint64_t session);

  const uint64_t window_;
  // std, not absl: absl's order of iteration differs between processes.
  std::unordered_map<uint64_t, Session> sessions_;
  std::unordered_map<uint64_t, uint32_t> open_by_client_;  // none with 0
  // The session that was found last; nullptr once any is erased.
  mutable const Session* last_ = nullptr;
  mutable SessionId last_id_;
  size_t ended_ = 0;  // sessions that only wait for Release
  Lsn oldest_end_;    // not above any of theirs; while there are some
};

[[gnu::always_inline]] inline SessionTable::Found SessionTable::Lookup(
    SessionId session, RequestNumber request) const {
  const Session* found = Find(session);
  if (found == nullptr || found->ended()) return {};
  const uint64_t r = wire::NumberOf(request.value());
  if (r > found->newest) return {.answer = Answer::kNew};
  if (r < found->oldest || found->newest - r >= window_) {
    return {.answer = Answer::kTooOld};
  }
  const uint64_t at = r & (found->outcomes.size() - 1);
  const uint64_t lsn = found->outcomes[at];
  if (lsn == 0) return {.answer = Answer::kNew};
  if (found->stamps[at] != wire::StampOf(request.value())) {
    return {.answer = Answer::kTooOld};
  }
  return {.answer = Answer::kDuplicate, .lsn = Lsn(lsn)};
}

[[gnu::always_inline]] inline void SessionTable::Record(SessionId session,
                                                        RequestNumber request,
                                                        Lsn lsn,
                                                        uint64_t unsettled) {
  Session* found = Find(session);
  const uint64_t r = wire::NumberOf(request.value());
  if (found == nullptr || found->ended() || r == 0) return;
  if (r == found->newest + 1 && found->outcomes.size() == window_) {
    found->newest = r;
  } else if (r > found->newest) {
    Advance(*found, r);
  } else if (found->newest - r >= window_) {
    return;
  }
  const uint64_t at = r & (found->outcomes.size() - 1);
  found->outcomes[at] = lsn.value();
  found->stamps[at] = wire::StampOf(request.value());
  if (r > unsettled) found->oldest = std::max(found->oldest, r - unsettled);
}

template <typename Visitor>
void SessionTable::VisitOutcomes(const Session& state, Visitor&& visit) {
  const uint64_t size = state.outcomes.size();
  for (uint64_t i = std::min(size, state.newest); i-- > 0;) {
    const uint64_t request = state.newest - i;
    if (request < state.oldest) continue;
    const uint64_t at = request & (size - 1);
    if (state.outcomes[at] == 0) continue;
    visit(RequestNumber(wire::Stamped(request, state.stamps[at])),
          Lsn(state.outcomes[at]));
  }
}

template <typename Visitor>
void SessionTable::ForEachOutcome(Visitor&& visit) const {
  for (const auto& [id, state] : sessions_) {
    if (state.ended()) continue;
    VisitOutcomes(state, [&, session = id](RequestNumber request, Lsn lsn) {
      visit(SessionId(session), request, lsn);
    });
  }
}

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_SESSION_TABLE_H_
