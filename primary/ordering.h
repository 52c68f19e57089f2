// The primary orders writes: decides each against the ordered state, gives it
// an LSN and puts it into the log; recognises retries (protocol, sections 4,
// 9).
//
// A write comes with its whole value, however that got here: nothing that has
// an LSN waits for a client.
//
// Pure but for the log's memory. Answers that must wait for a commit go to the
// Committer, all others to `OrderingEffects`.
//
// Thread-safety: none. Ownership: state, committer and effects outlive it.
#ifndef WHALE_PRIMARY_ORDERING_H_
#define WHALE_PRIMARY_ORDERING_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "primary/committer.h"
#include "primary/deferred_writes.h"
#include "primary/elements/editor.h"
#include "primary/new_value.h"
#include "primary/note_budget.h"
#include "primary/parsed_batch.h"
#include "primary/reply_queue.h"
#include "primary/scan_budget.h"
#include "primary/wait_reason.h"
#include "primary/write.h"
#include "primary/write_decision.h"
#include "proto/wire.h"
#include "replica/replica_state.h"

namespace whale::primary {

class OrderingEffects {
 public:
  virtual ~OrderingEffects() = default;
  // Answer now; nothing happened.
  virtual void Refuse(const Write& write, wire::Result result,
                      wire::Reason reason) = 0;
  // Whether the log of some member may have a missing record in the place of
  // this value, which is below T, and nothing that settles it yet.
  virtual bool OthersMayLack(Lsn lsn) const = 0;
  // The shard's clock (replica::ShardClock); 0 while no write is taken.
  virtual uint64_t NowMs() const = 0;
  // See replica::ShardTime::Stamp.
  virtual uint64_t LagMs() const { return 0; }
  // A request came again, and was recognised. For metrics.
  virtual void OnRetry() {}
  // A write has begun to wait. For metrics.
  virtual void OnWait(WaitReason reason) {}
  // A request has compared the version of a key that has a typed value. See
  // EditHolds.
  virtual void OnLost(uint64_t hash, fabric::ConnectionId loser, Lsn winner) {}
  virtual void OnWon(uint64_t hash) {}
};

struct OrderingOptions {
  Epoch epoch;
  Lsn start;  // T: records below it are from earlier epochs
  // Versions below it may be those of writes that were lost.
  Lsn unused_from;
  uint64_t window_bytes = 0;
  size_t max_deferred = 0;
  uint64_t by_value_max_bytes = 0;    // see metadata_mcast::GoesByValue
  ScanBudget* scan_budget = nullptr;  // outlives the ordering; null: no bound
};

class Ordering {
 public:
  Ordering(replica::ReplicaState* state, const OrderingOptions& options,
           Committer* committer, OrderingEffects* effects);

  // A write request; deferred if it must wait, refused if too many do.
  void Submit(const Write& write);
  // The same without the short path, which is inlined while it has one caller.
  [[gnu::noinline]] void OrderOrDefer(const Write& write);
  // Counts a write that has joined this queue or the gate's. Behind a deferred
  // write, it waits for the same reason.
  void CountWait();
  // The session's first message to this shard.
  void OpenSession(const Write& request);
  // Records the epoch's beginning, the first record of every epoch; false if
  // there is no room just now. Nothing may be submitted before.
  bool BeginEpoch(Lsn committed_start);
  // Ends a session by a record. Returns false if there is no room just now.
  bool EndSession(SessionId session);
  // A value that was missing is here again, in the log under the same version;
  // or is given up. False if there is no room just now.
  // REQUIRES: `record` is whole, key and value follow it.
  bool Relocate(const logstore::RecordHeader& record);
  bool DeclareLost(const replica::MissingValue& value);
  // As replica::FindOrdered.
  const logstore::RecordHeader* Newest(uint64_t hash,
                                       std::string_view key) const {
    return replica::FindOrdered(*state_, hash, key, imports_from_);
  }
  // --- Splits (ordering_split.cc) ---
  // Replies to a write of a key that the shard has given up: with its outcome
  // if the request is known, else with kMoved.
  void AnswerMoved(const Write& write);
  // Appends a record of the parent under its version, unless the key has that
  // one or a newer one. `must_fit`: the limit for puts applies.
  enum class Imported : uint8_t { kDone, kLater, kNoSpace };
  Imported Import(const logstore::RecordHeader& record, bool must_fit);

  // Deletes the key of an applied record. Returns false if there is no room
  // just now, or if the record is not the key's newest one.
  bool Evict(const logstore::RecordHeader& record);
  // Makes the ordered time reach `time_ms`, by a time record if need be.
  // Returns the LSN from which on it has; 0: that is committed. Returns nothing
  // if there is no room just now. REQUIRES: the clock or the ordered time shows
  // `time_ms`.
  std::optional<Lsn> ReachTime(uint64_t time_ms);
  // Orders a time record if the clock is ahead of the shard's time. False if it
  // is not, or if there is no room just now.
  bool OrderTime();
  // Orders this time record. False if there is no room just now. REQUIRES: it
  // is not before the ordered time.
  bool RecordTime(replica::ShardTime::Stamp stamp);
  // Takes up deferred writes as far as they can go now. Refuses those for which
  // live data leaves no room.
  void RetryDeferred();
  // Answers all deferred writes with `result` and forgets them.
  void RefuseDeferred(wire::Result result, wire::Reason reason);

  // --- Facts from outside ---
  // Largest segment number that all replicas have.
  void set_writable_segment(uint64_t number) { writable_segment_ = number; }
  // Bytes that live records may still take up in the fullest pool. `counted`:
  // records below it were live or dead when this was measured. Deletes need no
  // room: a tombstone takes the place of a record, and is dropped later.
  struct Room {
    Lsn counted;
    uint64_t for_puts = UINT64_MAX;
    // For puts that are no longer than the live record that they replace.
    uint64_t for_replacements = 0;
    bool may_grow = false;  // cleaning may make room soon, so writes wait
  };
  void set_room(const Room& room) { room_ = room; }
  // Writes wait while the log ends at or after `limit`, as for a full window.
  void set_end_limit(Lsn limit) { end_limit_ = limit; }
  void set_replicated(Lsn replicated) { replicated_ = replicated; }

  ScanBudget* scan_budget() const { return options_.scan_budget; }
  bool has_deferred() const { return !deferred_.empty(); }
  // All records from here on go by value to every backup, and all but pads are
  // sent whole.
  Lsn by_value_from() const { return by_value_from_; }
  // Bytes of the records so far that are too large for that.
  uint64_t large_bytes() const { return large_bytes_; }
  uint64_t WindowBytes() const { return state_->log.end() - replicated_; }

 private:
  // What the ordered state says about a key.
  struct Observation {
    OrderedState state;
    Lsn written;  // the key's newest record; 0: there is none
    // Set if the state is not known, because this value is missing.
    const replica::MissingValue* missing = nullptr;
  };
  // Orders a time record if the key has expired by the clock. Returns nothing
  // if there is no room for that just now.
  std::optional<Observation> Observe(const Write& write);

  // Returns false if a put of `record_bytes` may not fit beside live data and
  // what was ordered since that was measured.
  bool HasRoom(uint64_t record_bytes);
  // Returns true if a put of `record_bytes` adds no live data, because it
  // replaces a value, and the pools are not overfull.
  bool MayReplace(const Write& write, uint64_t record_bytes);
  // Orders a time record before a put with a TTL, unless one is recent. Returns
  // false if there is no room just now.
  bool NoteTimeOfPut();
  // Returns true if the log can take the record now.
  bool Admit(uint64_t record_bytes);
  // Returns true if a client's write may be appended now.
  bool PrepareAppend(uint64_t record_bytes, bool has_ttl);
  // Ends sessions if their notes are too long. Returns false if it must go on
  // later.
  bool MakeRoomForNotes();
  // Fills the log up to the first version that was never used. Returns false if
  // it must go on later.
  bool SkipUsedVersions();
  bool IsWindowFull() const {
    return WindowBytes() >= options_.window_bytes ||
           state_->log.end() >= end_limit_;
  }
  // The short path of TryOrder: a new put without condition or TTL, for which
  // there is room. Returns false, and has done nothing, in all other cases.
  bool TryPlainPut(const Write& write);
  // False: it cannot be ordered now; see `waits_for_`.
  bool TryOrder(const Write& write);
  // The end of TryOrder for an edit whose conditions hold.
  [[gnu::noinline]] bool TryOrderEdit(const Write& write,
                                      const OrderedState& ordered);
  // Returns false if a write of wire::kRewrites must wait for the next turn.
  bool MayScan(const OrderedState& ordered);
  void CountScan(const OrderedState& ordered);
  // Tells the effects of a compare with `read.argument`. `all_hold`: the
  // conditions of its request.
  void ReportCompare(fabric::ConnectionId client, const Write& read,
                     bool all_hold);
  // Answers retries and requests of unknown sessions; false: it is new.
  bool AnswerKnown(const Write& write);
  // Answers what cannot be decided, or told, because a value is missing.
  bool RefuseMissing(const Write& write, const replica::MissingValue* value);
  void AnswerNoEffect(const Write& write, wire::Result result, uint64_t version,
                      Lsn observed);
  // When the key of a write expires; `newest`: its newest record, nullptr if it
  // does not exist. Nothing: no such time can be given.
  std::optional<uint64_t> ExpiryFor(const Write& write,
                                    const logstore::RecordHeader* newest) const;
  // The record's key and session are those of `write`.
  // `value`: its parts, which have `value_bytes` together.
  Lsn Append(const Write& write, logstore::RecordType type, uint8_t flags,
             std::span<const std::string_view> value, size_t value_bytes,
             uint64_t expiry);
  // A put or delete is the log's last record.
  void OnAppended(Lsn lsn, const logstore::RecordHeader& record, uint64_t hash);
  // `hash`: of the key that it is about, 0: none.
  Lsn AppendControl(logstore::RecordType type, SessionId session, uint64_t hash,
                    std::string_view value,
                    RequestNumber request = RequestNumber());

  // --- ordering_batch.cc; all but the first are about `batch_` ---
  enum class Progress : uint8_t { kGoOn, kAnswered, kMustWait };
  [[gnu::noinline]] bool TryOrderBatch(const Write& request);
  bool Holds(const ParsedBatch::Condition& condition,
             const Observation& seen) const;
  // Answers a batch that has a failed condition, or no writes.
  Progress DecideConditions(const Write& request);
  Progress DecideExpiries(const Write& request);
  bool HasRoomForBatch();
  Lsn AppendBatch(const Write& request);

  Lsn LastOrdered() const { return Lsn(state_->log.end().value() - 1); }

  replica::ReplicaState* const state_;
  const OrderingOptions options_;
  Committer* const committer_;
  OrderingEffects* const effects_;
  DeferredWrites deferred_;
  // Set by each check that fails. None: the pool is full, so waiting is futile.
  std::optional<WaitReason> waits_for_;
  NoteBudget note_budget_;
  NewValue update_;    // of the write at hand
  ParsedBatch batch_;  // at hand
  Editor editor_;
  std::vector<std::string_view> edit_parts_;  // of its record
  // The record that the first deferred write needs, if that is an edit.
  struct EditRecord {
    uint64_t bytes = 0;
    bool adds_data = false;
    uint64_t expiry = 0;
  };
  std::optional<EditRecord> deferred_edit_;
  uint64_t writable_segment_ = 0;
  Room room_;
  Lsn replicated_;
  Lsn by_value_from_;
  uint64_t large_bytes_ = 0;
  Lsn end_limit_ = kMaxLsn;
  // Relocated records from here on are imports, whose versions ascend per key.
  // Without this bound, each import of a hot key would read all its pending
  // ones.
  Lsn imports_from_ = kMaxLsn;
  bool time_is_awaited_ = false;  // a time record found no room
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_ORDERING_H_
