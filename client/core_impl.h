// The implementation of client::Core, one file per behaviour:
//
//   core.cc         starts and finishes operations
//   routing.cc      reads the map and chooses a server for each operation
//   home_reads.cc   sends gets to a backup, and back to the primary
//   connections.cc  connects to servers and handles lost connections
//   requests.cc     sends operations as messages
//   abandoning.cc   cancels calls, and holds later writes of their keys back
//   pieces.cc       puts values that stay in the program's memory
//   gets.cc         connects the bundler of gets with the operations
//   batches.cc      sends batches
//   scans.cc        runs ordered scans, and sends requests for pages of keys
//   replies.cc      turns replies into results
//   tickets.cc      gets, shows and renews the client's ticket
//   sessions.cc     opens sessions and numbers requests
//   retries.cc      handles back-off, deadlines and timers
//   messages.cc     writes error messages
//
// Flow control is in credit_queue.h, buffer_waits.h and request_window.h.
#ifndef WHALE_CLIENT_CORE_IMPL_H_
#define WHALE_CLIENT_CORE_IMPL_H_

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "client/abandoned_writes.h"
#include "client/buffer_waits.h"
#include "client/buffers.h"
#include "client/core.h"
#include "client/credit_queue.h"
#include "client/get_bundler.h"
#include "client/held_ticket.h"
#include "client/operation.h"
#include "client/read_habits.h"
#include "client/reply_times.h"
#include "client/shard.h"
#include "common/dial_target.h"
#include "common/placement.h"
#include "common/prng.h"
#include "common/units.h"
#include "tickets/ticket.h"

namespace whale::client {

// The connection to one server, or the attempt to get one. Exists as long as
// the core.
struct Link {
  enum class State : uint8_t { kIdle, kConnecting, kReady };

  uint32_t server = 0;
  uint64_t incarnation = 0;
  std::string address;  // empty if the newest map lacks the server
  DialTarget target;
  State state = State::kIdle;
  fabric::ConnectionId connection;
  wire::Hello asked = {};  // kConnecting: the hello that awaits an answer
  tickets::Secret secret = {};
  uint32_t shown_key = 0;  // key of the newest ticket shown to the server
  uint32_t features = 0;   // of the server's hello
  bool send_queue_full = false;
  bool has_sent_pieces = false;  // so its end must revoke the server's access
  int64_t retry_at_ns = 0;       // kIdle: next attempt; kConnecting: time-out
  uint32_t failures = 0;         // since the last reply
  std::string error;             // why the last connection was lost
  CreditQueue queue;
  AttemptList attempts;
  uint32_t lists = 0;         // attempts of type kList
  OperationQueue held_scans;  // wait until there are fewer of those
  AbandonedWrites abandoned;
  OperationQueue held_writes;  // wait for one of those

  // Where packets are costly.
  int64_t long_puts_from_ns = 0;  // the server had no room for one
  int64_t round_trip_ns = 0;      // of the network, when it connected
  bool is_on_this_machine = false;
  int64_t avoided_until_ns = 0;  // as a home
  uint32_t avoidances = 0;       // since it last served a get promptly as one
  ReplyTimes reply_times;
};

// These say which of an operation's members must be checked against its type.
inline bool HasConditions(const Operation& operation) {
  return operation.if_absent || operation.if_present || operation.if_value ||
         operation.returns_old || operation.typed;
}
inline bool HasLifetime(const Operation& operation) {
  return operation.lifetime_ms != 0 || operation.keep_lifetime;
}

// The header of the operation's next request. REQUIRES: it has a link.
[[gnu::always_inline]] inline wire::Request RequestOf(
    const PendingOperation& operation, uint64_t tag) {
  wire::Request request = {};
  request.type = operation.type;
  request.flags = operation.flags;
  request.shard = operation.shard->number;
  request.key_bytes = static_cast<uint16_t>(operation.key.size());
  request.value_bytes = operation.value_bytes;
  request.expected_bytes = operation.expected_bytes;
  request.tag = tag;
  request.epoch = operation.shard->epoch;
  request.session = operation.session;
  request.request = operation.number;
  if (operation.number != 0) {
    // The window is that of the shard's present session.
    request.unsettled =
        operation.session == operation.shard->session
            ? operation.shard->window.UnsettledBefore(operation.number)
            : wire::kSessionWindow - 1;
  }
  request.argument = (operation.flags & wire::kSessionRead) != 0
                         ? operation.shard->seen_lsn
                         : operation.argument;
  if (operation.lifetime_ms != 0) {
    const bool is_absolute =
        operation.expires_ms != 0 &&
        (operation.link->features & wire::kTakesExpiresAt) != 0;
    request.lifetime_ms =
        is_absolute
            ? wire::TtlWithMoment(operation.lifetime_ms, operation.expires_ms)
            : operation.lifetime_ms;
  }
  return request;
}

// Errors of operations that need no state of the client, in messages.cc.
absl::Status CheckList(const Operation& operation);
absl::Status NoEffectStatus(const PendingOperation& operation,
                            const wire::Reply& reply);
absl::Status DataLossStatus(const PendingOperation& operation);
absl::Status CanceledStatus(const PendingOperation& operation);

class Core::Impl {
 public:
  Impl(const CoreOptions& options, fabric::Fabric* fabric, Clock* clock,
       MapSource* maps);
  ~Impl();

  void Submit(const Operation& operation, Done&& done);
  void SubmitPieces(const Operation& operation,
                    std::span<const std::string_view> parts, Done&& done);
  void SubmitBatch(const BatchRequest& batch, bool full_durability,
                   int64_t timeout_ns, Done&& done);
  void Get(std::string_view key, const GetOptions& options, ReadSink* sink,
           uint32_t index, uint32_t max_value_bytes);
  absl::Status Register(const fabric::Memory& memory);
  absl::Status Unregister(const void* data) {
    return program_memory_.Unregister(data);
  }
  void ReadLog(uint32_t shard, uint64_t lsn, uint64_t most_bytes,
               int64_t timeout_ns, uint64_t wait_ms, std::string_view filter,
               Done&& done);
  void Scan(const ScanOptions& options, int64_t timeout_ns, ScanDone&& done);
  void OnBehalfOf(const Caller& caller, absl::FunctionRef<void()> submit);
  void Cancel(const void* name);
  void Sleep(int64_t duration_ns, Done&& done);
  int64_t NowNs() const { return clock_->NowNs(); }
  size_t Step();
  int64_t NextDeadlineNs() const;
  size_t in_flight() const { return in_flight_ + bundler_.open_count(); }
  bool AwaitsOthers() const;
  uint64_t gets_at_backups() const { return gets_at_backups_; }
  void OnMap(const proto::ClusterMap& map);
  void WantMap() { map_wanted_ = true; }
  void OnMapError(const absl::Status& status);
  void OnTicket(const proto::TicketReply& reply);
  const proto::ClusterMap& map() const { return map_; }
  bool is_cluster_replaced() const { return is_cluster_replaced_; }
  uint64_t SourceOf(uint32_t number) const;
  void EndAtRollback(Footprint borrowed);
  bool is_rolled_back() const { return is_rolled_back_; }
  Footprint footprint() const;

 private:
  // core.cc
  PendingOperation* NewOperation();
  void Recycle(PendingOperation* operation);
  void FillIn(const Operation& operation, PendingOperation* pending);
  // The same for Submit, whose every operation would pay for the call.
  [[gnu::always_inline]] inline void FillInInline(const Operation& operation,
                                                  PendingOperation* pending);
  static void FillInWrite(const Operation& operation,
                          PendingOperation* pending);
  void SubmitList(const Operation& operation, Done done);
  void SubmitWaitReplicated(const Operation& operation, Done done);
  void SubmitWait(Shard* shard, int64_t timeout_ns, Done done);
  int64_t DeadlineAfter(int64_t timeout_ns) const;
  void StartDeadline(PendingOperation* operation, int64_t deadline_ns);
  // Moves an operation to the queue or timer from which it can go on.
  void Place(PendingOperation* operation);
  // Removes an operation from its queue, timer or attempt.
  void Unplace(PendingOperation* operation);
  void Finish(PendingOperation* operation, absl::Status status);
  size_t RunCallbacks();
  // Handles the events of one poll, and returns their number.
  [[gnu::always_inline]] size_t TakeEvents() {
    const size_t count =
        fabric_->Poll(std::span(events_).first(fabric_->events_at_once()));
    for (size_t i = 0; i < count; ++i) OnEvent(events_[i]);
    return count;
  }

  // rollback/guard.cc
  // As Replaces, after EndAtRollback.
  bool TakesGuarded(const proto::ClusterMap& map, const Footprint& borrowed);
  void EndRolledBack();

  // routing.cc
  bool IsUsable(const proto::ClusterMap& map, std::string* why_not) const;
  // Returns true if `map` is to take the place of the known one.
  bool Replaces(const proto::ClusterMap& map);
  void UpdateLinks();
  void UpdateShares();
  void ToShard(PendingOperation* operation);
  void RouteWaiting();
  bool UpdateShard(const proto::ShardEntry& entry, Shard* shard);
  void RerouteOperations(const std::vector<bool>& changed);
  Link* FindLink(uint32_t server) const;
  Link* ChooseLink(PendingOperation* operation);
  Link* ChooseReplica(const Shard& shard);
  void Disperse(Link* link);
  void ToLink(PendingOperation* operation);

  // home_reads.cc
  bool IsOnThisMachine(const proto::ServerEntry& server) const;
  Link* HomeOf(const Shard& shard) const;
  // Returns true if it has placed a new operation at a backup.
  [[gnu::noinline]] bool SendsHome(PendingOperation* operation);
  void ConnectHome(Link* home, int64_t now_ns);
  // Sees every reply first. Returns true if a backup has refused the operation,
  // which is now placed at the primary.
  [[gnu::noinline]] bool LeavesHome(Link* link, PendingOperation* operation,
                                    wire::Reply* reply, uint64_t asked_epoch,
                                    int64_t sent_ns);
  [[gnu::noinline]] void LeaveSilentHomes();

  // connections.cc
  void Connect(Link* link);
  void OnConnectLate(Link* link);
  Link* LinkOf(fabric::ConnectionId connection);
  void OnEvent(const fabric::Event& event);
  [[gnu::noinline]] void OnConnected(Link* link, const fabric::Event& event);
  [[gnu::noinline]] void LoseLink(Link* link, std::string error,
                                  bool alive = true);
  void EndConnection(Link* link, bool alive);
  void CondemnGrants(Link* link);
  void ReleaseAttempts(Link* link);
  void DropSilentLink(Link* link);
  [[gnu::noinline]] void FailQueue(Link* link, const absl::Status& why);
  int64_t LinkDeadlineNs(const Link& link) const;

  // requests.cc
  void PumpLinks();
  void PumpLink(Link* link);
  enum class SendResult : uint8_t { kSent, kLinkBlocked, kNoBuffer };
  SendResult Send(Link* link, PendingOperation* operation);
  SendResult PrepareBuffer(PendingOperation* operation, BufferRange** range);
  // Notes that the operation is being sent. The attempt takes a hold of
  // `range`.
  [[gnu::always_inline]] Attempt* BeginAttempt(Link* link,
                                               PendingOperation* operation,
                                               BufferRange* range) {
    Attempt* attempt = NewAttempt();
    attempt->operation = operation;
    attempt->link = link;
    attempt->range = range;
    attempt->type = operation->type;
    attempt->epoch = operation->shard->epoch;
    attempt->sent_ns = now_ns_;
    unflushed_ = true;
    attempt->shard = operation->shard->number;
    link->queue.Spend(attempt->shard);
    link->attempts.PushBack(attempt);
    OperationQueue::Remove(operation);
    operation->attempt = attempt;
    operation->stage = Stage::kSent;
    if (operation->session != 0) operation->shard->session_used_ns = now_ns_;
    return attempt;
  }
  [[gnu::always_inline]] inline void WriteMessage(
      const PendingOperation& operation, uint64_t tag, const BufferRange* range,
      std::byte* out);
  void WriteListMessage(const PendingOperation& operation, uint64_t tag,
                        std::byte* out);
  bool FitsInline(size_t key_bytes, size_t value_bytes) const;
  bool MayBeLongPut(size_t value_bytes) const;
  [[gnu::noinline]] bool IsLongPut(const PendingOperation& operation) const;
  // The request's value is `expected`, followed by `value`.
  void StoreBytes(PendingOperation* operation, std::string_view key,
                  std::string_view expected, std::string_view value);
  static uint64_t TagOf(const Attempt& attempt);
  Attempt* NewAttempt();
  void ReleaseAttempt(Attempt* attempt);
  void DetachAttempt(PendingOperation* operation);
  [[gnu::noinline]] void ServeBufferWaiters();
  void ReclaimBuffer();

  // abandoning.cc
  void EndCanceled();
  [[gnu::noinline]] void NoteAbandoned(const PendingOperation& operation,
                                       const Attempt& attempt);
  // Returns true if the operation has left the link's queue to wait.
  [[gnu::noinline]] bool HoldsBack(Link* link, PendingOperation* operation);

  // pieces.cc
  SendResult SendPieces(Link* link, PendingOperation* operation);
  // Afterwards no server can read the operation's pieces.
  void EndPieces(PendingOperation* operation);

  // gets.cc
  class GetSender;
  GetBundler::Send MakeGetSender();

  // batches.cc
  // `feature`: a plural.
  absl::Status RequireVersion12(const char* feature);
  void RouteBatch(PendingOperation* operation);
  // By the newest map. Errors: a batch has keys of several groups.
  absl::StatusOr<Shard*> ShardOfKeys(const PendingOperation& operation);

  // scans.cc
  class RunningScan;
  SendResult SendList(Link* link, PendingOperation* operation);
  // Returns the reply's result, a refusal in its place, or nothing if the reply
  // is malformed.
  [[gnu::noinline]] std::optional<wire::Result> TakeListReply(
      const Attempt& attempt, const fabric::Event& event, wire::Result result);

  // replies.cc. Rare paths are not inlined: they would take the common one's
  // registers.
  void OnReply(Link* link, const fabric::Event& event);
  Attempt* FindAttempt(Link* link, uint64_t tag);
  [[gnu::noinline]] void OnLateReply(Attempt* attempt,
                                     const wire::Reply& reply);
  void OnAnswer(PendingOperation* operation, const wire::Reply& reply,
                uint64_t asked_epoch);
  void OnSuccess(PendingOperation* operation, const wire::Reply& reply);
  void OnOutcome(PendingOperation* operation, const wire::Reply& reply);
  [[gnu::noinline]] void OnRoomNeeded(PendingOperation* operation,
                                      const wire::Reply& reply);
  [[gnu::noinline]] void OnWrongEpoch(PendingOperation* operation);
  [[gnu::noinline]] void OnMoved(PendingOperation* operation);
  [[gnu::noinline]] void OnResourceExhausted(PendingOperation* operation);
  [[gnu::noinline]] void OnInvalid(PendingOperation* operation);
  [[gnu::noinline]] void OnForbidden(PendingOperation* operation);
  void FinishInDoubt(PendingOperation* operation);

  // tickets.cc
  void BecomeAnother();
  void StopAwaitingTicket();
  wire::Hello MakeHello(const Link& link);
  void ShowTickets();
  void ShowTicket(Link* link);
  void RefuseWrites(Shard* shard);

  // sessions.cc
  int64_t KeepAlivePauseNs() const;
  void PumpTurn(Shard* shard);
  void OpenSession(Shard* shard);
  [[gnu::noinline]] void OnInternalAnswer(PendingOperation* operation,
                                          wire::Result result);
  void DropSession(Shard* shard);
  void DoubtSessions();
  [[gnu::noinline]] void OnUnknownSession(PendingOperation* operation);
  void ReleaseNumber(PendingOperation* operation);
  void SendKeepAlives();
  PendingOperation* SendInternal(Shard* shard, wire::RequestType type,
                                 int64_t deadline_ns);
  void EndInternal(PendingOperation* operation);
  void ExpireInternal(PendingOperation* operation);
  void FailTurn(Shard* shard, const absl::Status& why);

  // retries.cc
  void BackOff(PendingOperation* operation);
  int64_t Jittered(int64_t base_ns, int64_t most_ns, uint32_t failures);
  void CatchUp();
  void RunTimers();
  void ResumeBackedOff();
  void ExpireOperations();
  void Expire(PendingOperation* operation);
  void CheckLinks();
  void AskCoordinator();

  // messages.cc
  // Returns true for an operation that needs no CheckLimits, as most do not.
  bool IsPlain(const Operation& operation) const {
    return !operation.key.empty() && operation.key.size() <= kMaxKeyBytes &&
           FitsInline(operation.key.size(), operation.value.size()) &&
           !HasConditions(operation) && !HasLifetime(operation);
  }
  absl::Status CheckLimits(const Operation& operation) const;
  absl::Status ExpiredStatus(const PendingOperation& operation) const;
  std::string Describe(const PendingOperation& operation) const;
  std::string DescribeTurn(const Shard& shard) const;

  // Constant after construction.
  const CoreOptions options_;
  fabric::Fabric* const fabric_;
  Clock* const clock_;
  MapSource* const maps_;
  const bool has_costly_packets_ = fabric_->has_costly_packets();
  const bool reads_at_home_ = has_costly_packets_ && !options_.primary_reads;

  int64_t now_ns_ = 0;  // when this step began
  Prng prng_;
  ClientBuffer buffer_;
  BufferWaits buffer_waits_{&buffer_};
  ProgramMemory program_memory_;

  // The newest map, and the servers and shards in it.
  proto::ClusterMap map_;
  bool has_map_ = false;
  KeyPlacement placement_;
  bool map_wanted_ = true;
  int64_t map_ask_at_ns_ = 0;
  absl::Status coordinator_error_;
  int64_t older_since_ns_ = INT64_MAX;  // the coordinator has older maps
  bool is_cluster_replaced_ = false;
  bool is_rolled_back_ = false;
  std::unique_ptr<Footprint> borrowed_;       // not null: ends at a rollback
  std::vector<std::unique_ptr<Link>> links_;  // in order of first appearance
  absl::flat_hash_map<uint32_t, Link*> links_by_server_;
  absl::flat_hash_map<uint64_t, Link*> links_by_connection_;
  Link* last_heard_ = nullptr;  // events come in runs of one connection
  std::vector<std::unique_ptr<Shard>> shards_;  // by number
  uint64_t spread_ = 0;                         // next replica to read from
  ReadHabits habits_;
  int64_t home_due_ns_ = INT64_MAX;  // no get at a backup is overdue before
  uint64_t gets_at_backups_ = 0;

  HeldTicket ticket_;
  int64_t await_ticket_until_ns_ = INT64_MAX;  // max: writes do not wait
  uint64_t nonce_ = 0;                         // of the last hello
  int64_t session_lease_ns_ = 0;
  int64_t keep_alive_at_ns_ = INT64_MAX;

  // Operations. `deadlines_` has all that are unfinished.
  std::deque<PendingOperation> operations_;
  std::vector<PendingOperation*> free_operations_;
  DeadlineList deadlines_;  // earliest first
  OperationQueue without_map_;
  OperationQueue finished_;
  Timers timers_;
  // Operations whose callback has not run, without internal ones.
  size_t in_flight_ = 0;
  GetBundler bundler_{has_costly_packets_, MakeGetSender()};
  Caller caller_;
  absl::flat_hash_set<const void*> canceled_;  // since the last step

  std::vector<std::unique_ptr<Attempt>> attempts_;  // by index
  std::vector<Attempt*> free_attempts_;

  // Events of one Poll. The fabric says how many to take.
  std::array<fabric::Event, fabric::kMostEventsAtOnce> events_;
  bool stepping_ = false;
  bool unflushed_ = false;
  int64_t check_at_ns_ = 0;
  uint64_t room_guess_bytes_ = 0;  // length of the last large value read
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_IMPL_H_
