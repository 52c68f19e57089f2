#include "client/core.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/core_impl.h"
#include "client/key_list.h"
#include "common/check.h"
#include "common/hash.h"
#include "common/version.h"
#include "proto/request_traits.h"

namespace whale::client {
namespace {

// A recycled operation keeps the memory of its request and result up to this.
constexpr size_t kKeptBytes = 16 * 1024;

// Longer timeouts mean this one: a year.
constexpr int64_t kMaxTimeoutNs = int64_t{365} * 86'400 * 1'000'000'000;

wire::RequestType RequestTypeOf(OperationType type) {
  switch (type) {
    case OperationType::kGet:
      return wire::RequestType::kGet;
    case OperationType::kPut:
      return wire::RequestType::kPut;
    case OperationType::kDelete:
      return wire::RequestType::kDelete;
    case OperationType::kCompareAndPut:
      return wire::RequestType::kCompareAndPut;
    case OperationType::kDeleteIf:
      return wire::RequestType::kDeleteIf;
    case OperationType::kSetLifetime:
      return wire::RequestType::kSetLifetime;
    case OperationType::kIncrement:
      return wire::RequestType::kIncrement;
    case OperationType::kAppend:
      return wire::RequestType::kAppend;
    case OperationType::kWaitReplicated:
      return wire::RequestType::kWaitReplicated;
    case OperationType::kList:
      return wire::RequestType::kList;
  }
  WHALE_CHECK_MSG(false, "unknown operation type");
  return wire::RequestType::kGet;
}

void Trim(std::string* text) {
  text->clear();
  if (text->capacity() > kKeptBytes) text->shrink_to_fit();
}

}  // namespace

Core::Impl::Impl(const CoreOptions& options, fabric::Fabric* fabric,
                 Clock* clock, MapSource* maps)
    : options_(options),
      fabric_(fabric),
      clock_(clock),
      maps_(maps),
      now_ns_(clock->NowNs()),
      prng_(options.seed),
      buffer_(fabric, options.buffer_bytes),
      program_memory_(fabric),
      spread_(prng_.Next()) {}

Core::Impl::~Impl() {
  for (const auto& link : links_) {
    EndConnection(link.get(), /*alive=*/true);
  }
  // Lists must be empty before their elements go.
  for (PendingOperation& operation : operations_) {
    buffer_.Release(operation.range);
    if (operation.ListNode<InQueue>::linked()) {
      OperationQueue::Remove(&operation);
    }
    if (operation.ListNode<ByDeadline>::linked()) {
      DeadlineList::Remove(&operation);
    }
  }
}

PendingOperation* Core::Impl::NewOperation() {
  if (free_operations_.empty()) return &operations_.emplace_back();
  PendingOperation* operation = free_operations_.back();
  free_operations_.pop_back();
  return operation;
}

void Core::Impl::Recycle(PendingOperation* operation) {
  operation->key = operation->value = {};
  if (operation->bytes.size() > kKeptBytes) operation->bytes = RequestBytes();
  Trim(&operation->result.value);
  operation->done = nullptr;
  operation->stage = Stage::kFree;
  operation->flags = 0;
  operation->is_write = operation->is_internal = false;
  operation->any_replica = operation->to_primary = false;
  operation->in_doubt = operation->room_is_guess = false;
  operation->replica = operation->value_bytes = operation->failures = 0;
  operation->max_value_bytes = 0;
  operation->failure = Failure();
  operation->shard = nullptr;
  operation->link = operation->backup = nullptr;
  operation->room_bytes = 0;
  operation->argument = operation->session = operation->number = 0;
  operation->lifetime_ms = operation->expected_bytes = 0;
  operation->result.version = 0;
  operation->result.copies = 0;
  operation->result.lifetime_ms = 0;
  free_operations_.push_back(operation);
}

void Core::Impl::FillInWrite(const Operation& operation,
                             PendingOperation* pending) {
  pending->is_write = true;
  pending->argument = operation.type == OperationType::kIncrement
                          ? static_cast<uint64_t>(operation.increment)
                          : operation.expected_version;
  pending->lifetime_ms = operation.lifetime_ms;
  pending->expires_ms = operation.expires_ms;
  if (operation.keep_lifetime) pending->flags |= wire::kKeepLifetime;
  if (operation.full_durability) pending->flags |= wire::kFullDurability;
  if (operation.typed) pending->flags |= wire::kTypedValue;
  if (operation.returns_old) pending->flags |= wire::kReturnOld;
  if (operation.if_present) pending->flags |= wire::kIfPresent;
  // Version 0 stands for no value.
  if (operation.if_absent) pending->type = wire::RequestType::kCompareAndPut;
}

inline void Core::Impl::FillInInline(const Operation& operation,
                                     PendingOperation* pending) {
  pending->type = RequestTypeOf(operation.type);
  if (operation.type == OperationType::kGet) {
    if (operation.read_level == ReadLevel::kSession) {
      pending->flags |= wire::kSessionRead;
    } else if (operation.read_level == ReadLevel::kStale) {
      pending->flags |= wire::kStaleRead;
    }
    pending->any_replica = operation.any_replica;
    pending->replica = operation.replica;
    pending->room_bytes = room_guess_bytes_;
    pending->room_is_guess = true;
  } else {
    FillInWrite(operation, pending);
  }
  pending->key_hash = HashKey(operation.key);
  std::string_view expected;
  if (operation.if_value) {
    expected = *operation.if_value;
    pending->flags |= wire::kIfEqual;
    pending->expected_bytes = static_cast<uint32_t>(expected.size());
  }
  StoreBytes(pending, operation.key, expected,
             wire::Is<wire::kValued>(pending->type) ? operation.value
                                                    : std::string_view());
}

void Core::Impl::FillIn(const Operation& operation, PendingOperation* pending) {
  FillInInline(operation, pending);
}

void Core::Impl::Submit(const Operation& operation, Done&& done) {
  if (operation.type == OperationType::kWaitReplicated ||
      operation.type == OperationType::kList) {
    if (operation.type == OperationType::kList) {
      SubmitList(operation, std::move(done));
    } else {
      SubmitWaitReplicated(operation, std::move(done));
    }
    return;
  }
  PendingOperation* pending = NewOperation();
  pending->done = std::move(done);
  pending->timeout_ns = operation.timeout_ns;
  ++in_flight_;
  StartDeadline(pending, DeadlineAfter(operation.timeout_ns));
  if (!IsPlain(operation)) {
    absl::Status limits = CheckLimits(operation);
    if (!limits.ok()) return Finish(pending, std::move(limits));
  }
  FillInInline(operation, pending);
  if (has_map_ && operation.typed) [[unlikely]] {
    ToShard(pending);
    return;
  }
  if (has_map_) {
    pending->shard =
        shards_[placement_.ShardOf(pending->key, pending->key_hash).value()]
            .get();
    if (reads_at_home_ && SendsHome(pending)) return;
  }
  Place(pending);
}

void Core::Impl::SubmitList(const Operation& operation, Done done) {
  PendingOperation* pending = NewOperation();
  pending->type = wire::RequestType::kList;
  pending->flags = operation.with_reserved ? wire::kWithReserved : 0;
  pending->argument = operation.most_keys;
  pending->timeout_ns = operation.timeout_ns;
  pending->done = std::move(done);
  ++in_flight_;
  StartDeadline(pending, DeadlineAfter(operation.timeout_ns));
  absl::Status limits = CheckList(operation);
  if (!limits.ok()) {
    Finish(pending, std::move(limits));
    return;
  }
  wire::ListPosition from = *ParseCursor(operation.value);
  from.mode = operation.list_mode;
  pending->key_hash = from.shard;
  StoreBytes(pending, operation.key, {},
             {reinterpret_cast<const char*>(&from), sizeof(from)});
  if (has_map_) {
    ToShard(pending);
  } else {
    Place(pending);
  }
}

void Core::Impl::ReadLog(uint32_t shard, uint64_t lsn, uint64_t most_bytes,
                         int64_t timeout_ns, uint64_t wait_ms,
                         std::string_view filter, Done&& done) {
  PendingOperation* pending = NewOperation();
  pending->type = wire::RequestType::kReadLog;
  pending->lifetime_ms = std::min(wait_ms, wire::kMaxLogWaitMs);
  pending->expires_ms = 0;
  timeout_ns = std::min(timeout_ns, kMaxTimeoutNs) +
               static_cast<int64_t>(pending->lifetime_ms) * 1'000'000;
  pending->key_hash = shard;
  pending->argument = lsn;
  pending->room_bytes = most_bytes;
  // Older servers take a filter for a malformed request.
  if (!filter.empty() && map_.cluster_version() >= kVersion15) {
    pending->Keep(filter, {}, {});
  }
  pending->timeout_ns = timeout_ns;
  pending->done = std::move(done);
  ++in_flight_;
  StartDeadline(pending, DeadlineAfter(timeout_ns));
  if (most_bytes > buffer_.capacity_bytes()) {
    Finish(pending, absl::ResourceExhaustedError(absl::StrCat(
                        "a record takes ", most_bytes,
                        " bytes and this client's buffer has only ",
                        buffer_.capacity_bytes(), "; raise buffer_bytes")));
  } else if (has_map_) {
    ToShard(pending);
  } else {
    Place(pending);
  }
}

// One request per shard that this client has written to since it last knew
// everything there to be replicated; done when all of them are.
void Core::Impl::SubmitWaitReplicated(const Operation& operation, Done done) {
  struct Gathering {
    size_t left = 1;
    OperationResult result;
    Done done;
    void Arrive(OperationResult part) {
      if (result.status.ok()) result.status = std::move(part.status);
      if (--left == 0) done(std::move(result));
    }
  };
  auto gathering = std::make_shared<Gathering>();
  gathering->done = std::move(done);
  for (const auto& shard : shards_) {
    if (shard->written_lsn <= shard->replicated_lsn) continue;
    ++gathering->left;
    SubmitWait(shard.get(), operation.timeout_ns,
               [gathering](OperationResult part) {
                 gathering->Arrive(std::move(part));
               });
  }
  // The part that `left` began with: callbacks run inside Step.
  PendingOperation* last = NewOperation();
  last->done = [gathering](OperationResult part) {
    gathering->Arrive(std::move(part));
  };
  ++in_flight_;
  StartDeadline(last, INT64_MAX);
  Finish(last, absl::OkStatus());
}

void Core::Impl::SubmitWait(Shard* shard, int64_t timeout_ns, Done done) {
  PendingOperation* pending = NewOperation();
  pending->type = wire::RequestType::kWaitReplicated;
  pending->shard = shard;
  pending->argument = shard->written_lsn;
  pending->timeout_ns = timeout_ns;
  pending->done = std::move(done);
  ++in_flight_;
  StartDeadline(pending, DeadlineAfter(timeout_ns));
  Place(pending);
}

int64_t Core::Impl::DeadlineAfter(int64_t timeout_ns) const {
  return clock_->NowNs() + std::clamp<int64_t>(timeout_ns, 0, kMaxTimeoutNs) -
         caller_.waited_ns;
}

// Nearly always the timeouts are equal, so that the place is the end.
void Core::Impl::StartDeadline(PendingOperation* operation,
                               int64_t deadline_ns) {
  operation->deadline_ns = deadline_ns;
  operation->caller = caller_.name;
  PendingOperation* before = deadlines_.back();
  while (before != nullptr && before->deadline_ns > deadline_ns) {
    before = deadlines_.Previous(before);
  }
  deadlines_.InsertAfter(before, operation);
}

void Core::Impl::Place(PendingOperation* operation) {
  Shard* shard = operation->shard;
  if (shard == nullptr) {
    operation->stage = Stage::kTurn;
    operation->failure.obstacle = Obstacle::kNoMap;
    without_map_.PushBack(operation);
    WantMap();
    return;
  }
  if (operation->is_write && operation->number == 0) {
    if (reads_at_home_) habits_.OnWrite(operation->key_hash);
    operation->stage = Stage::kTurn;
    shard->turn.PushBack(operation);
    PumpTurn(shard);
    return;
  }
  ToLink(operation);
}

void Core::Impl::Unplace(PendingOperation* operation) {
  switch (operation->stage) {
    case Stage::kTurn:
    case Stage::kLink:
    case Stage::kBuffer:
      OperationQueue::Remove(operation);
      break;
    case Stage::kSent:
      DetachAttempt(operation);
      break;
    case Stage::kTimer:
      timers_.erase(operation->timer);
      break;
    case Stage::kFree:
    case Stage::kFinished:
      break;
  }
  operation->stage = Stage::kFree;
}

void Core::Impl::Finish(PendingOperation* operation, absl::Status status) {
  Unplace(operation);
  DeadlineList::Remove(operation);
  if (operation->number != 0) ReleaseNumber(operation);
  if (operation->range != nullptr) {
    buffer_waits_.Release(std::exchange(operation->range, nullptr), now_ns_);
  }
  operation->result.status = std::move(status);
  operation->stage = Stage::kFinished;
  finished_.PushBack(operation);
}

size_t Core::Impl::RunCallbacks() {
  OperationQueue batch;  // what callbacks submit and finish waits for its turn
  batch.TakeAll(finished_);
  size_t count = 0;
  while (PendingOperation* operation = batch.PopFront()) {
    if (operation->pieces != nullptr) EndPieces(operation);
    --in_flight_;
    ++count;
    operation->done(std::move(operation->result));
    Recycle(operation);
  }
  return count;
}

size_t Core::Impl::Step() {
  WHALE_CHECK_MSG(!stepping_, "Step called from a callback");
  stepping_ = true;
  now_ns_ = clock_->NowNs();
  bundler_.Flush();
  if (now_ns_ >= check_at_ns_) [[unlikely]]
    CatchUp();
  // What is overdue takes a reply that has come, but is never sent.
  if (deadlines_.empty() || deadlines_.front()->deadline_ns > now_ns_)
    PumpLinks();
  TakeEvents();
  RunTimers();
  const size_t callbacks = finished_.empty() ? 0 : RunCallbacks();
  PumpLinks();
  stepping_ = false;
  return callbacks;
}

int64_t Core::Impl::NextDeadlineNs() const {
  if (!finished_.empty() || bundler_.open_count() > 0) return now_ns_;
  int64_t next = keep_alive_at_ns_;
  const auto at_latest = [&next](int64_t time) { next = std::min(next, time); };
  if (!deadlines_.empty()) {
    at_latest(deadlines_.front()->deadline_ns);
    at_latest(check_at_ns_);
    at_latest(home_due_ns_);
  }
  if (!timers_.empty()) at_latest(timers_.begin()->first);
  if (map_wanted_) at_latest(map_ask_at_ns_);
  at_latest(ticket_.next_request_ns());
  for (const auto& link : links_) at_latest(LinkDeadlineNs(*link));
  return next;
}

// ------------------------------------------------------------------- Core

Core::Core(const CoreOptions& options, fabric::Fabric* fabric, Clock* clock,
           MapSource* maps)
    : impl_(std::make_unique<Impl>(options, fabric, clock, maps)) {}
Core::~Core() = default;

void Core::Submit(const Operation& operation, Done&& done) {
  impl_->Submit(operation, std::move(done));
}
void Core::SubmitPieces(const Operation& operation,
                        std::span<const std::string_view> pieces, Done&& done) {
  impl_->SubmitPieces(operation, pieces, std::move(done));
}
void Core::SubmitBatch(const BatchRequest& batch, bool full_durability,
                       int64_t timeout_ns, Done&& done) {
  impl_->SubmitBatch(batch, full_durability, timeout_ns, std::move(done));
}
absl::Status Core::Register(const fabric::Memory& memory) {
  return impl_->Register(memory);
}
absl::Status Core::Unregister(const void* data) {
  return impl_->Unregister(data);
}
void Core::ReadLog(uint32_t shard, uint64_t lsn, uint64_t most_bytes,
                   int64_t timeout_ns, Done&& done, uint64_t wait_ms,
                   std::string_view filter) {
  impl_->ReadLog(shard, lsn, most_bytes, timeout_ns, wait_ms, filter,
                 std::move(done));
}
void Core::OnBehalfOf(const Caller& caller, absl::FunctionRef<void()> submit) {
  impl_->OnBehalfOf(caller, submit);
}
void Core::Cancel(const void* name) { impl_->Cancel(name); }
void Core::Sleep(int64_t duration_ns, Done&& done) {
  impl_->Sleep(duration_ns, std::move(done));
}
int64_t Core::NowNs() const { return impl_->NowNs(); }
uint64_t Core::SourceOf(uint32_t shard) const { return impl_->SourceOf(shard); }
bool Core::is_cluster_replaced() const { return impl_->is_cluster_replaced(); }
size_t Core::Step() { return impl_->Step(); }
int64_t Core::NextDeadlineNs() const { return impl_->NextDeadlineNs(); }
size_t Core::in_flight() const { return impl_->in_flight(); }
bool Core::AwaitsOthers() const { return impl_->AwaitsOthers(); }
uint64_t Core::gets_at_backups() const { return impl_->gets_at_backups(); }
void Core::OnMap(const proto::ClusterMap& map) { impl_->OnMap(map); }
void Core::RefreshMap() { impl_->WantMap(); }
void Core::OnMapError(const absl::Status& status) { impl_->OnMapError(status); }
void Core::OnTicket(const proto::TicketReply& reply) { impl_->OnTicket(reply); }
const proto::ClusterMap& Core::map() const { return impl_->map(); }

}  // namespace whale::client
