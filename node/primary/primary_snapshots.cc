#include "node/primary/primary_snapshots.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <span>
#include <utility>

#include "common/check.h"
#include "common/hash.h"
#include "common/hash_range.h"
#include "node/roles/read_rules.h"
#include "primary/scan_budget.h"
#include "proto/snapshot.h"
#include "replica/name_snapshot.h"

namespace whale::node {
namespace {

// While a server's open snapshots hold more, no further one is opened.
constexpr uint64_t kMaxOpenSnapshotBytes = 256 << 20;
// Each counts with at least so much, which bounds their number.
constexpr uint64_t kMinOpenSnapshotBytes = 64 << 10;
// A client may be silent for so long, but only briefly while memory is short.
constexpr int64_t kMaxSnapshotSilenceNs = 10'000'000'000;
constexpr int64_t kShortSnapshotSilenceNs = 1'000'000'000;
constexpr int64_t kSweepSnapshotsNs = 100'000'000;
// A lookup takes about as long as a copy of so many bytes.
constexpr uint64_t kBytesPerLookup = 256;

}  // namespace

void PrimarySnapshots::Serve(const ClientRequest& request,
                             const primary::ValueOwner* owner) {
  const wire::Request& header = request.header;
  Request taken{.connection = request.connection,
                .tag = header.tag,
                .flags = header.flags,
                .id = header.argument};
  if (taken.id != 0) {
    // The buffer of a request with a value would be the source of that value.
    if (header.value_bytes != 0) return Refuse(taken, wire::Result::kInvalid);
    taken.offset = header.lifetime_ms;
    taken.buffer = request.buffer;
    return Admit(std::move(taken));
  }
  taken.terms = std::bit_cast<wire::SnapshotTerms>(header.lifetime_ms);
  if (owner != nullptr) {
    taken.owner = *owner;
    taken.owned = request.value;
  } else {
    taken.copy = request.value;  // the client may change its memory
  }
  if (parts_.gate->IsOpen({}, header.request)) return Admit(std::move(taken));
  parts_.gate->Await(
      {request.connection, wire::RequestType::kSnapshot, header.tag},
      [this, taken = std::move(taken)]() mutable { Admit(std::move(taken)); });
}

void PrimarySnapshots::Admit(Request request) {
  const bool is_walk_or_page =
      request.id != 0 || (request.flags & wire::kOfPrefix) != 0;
  if (parts_.runtime->select_budget.AdmitsReleased(
          is_walk_or_page ? primary::ScanBudget::kTurnBytes
                          : request.names().size())) {
    return Run(std::move(request));
  }
  waiting_.emplace_back(std::move(request)).since_ns = parts_.runtime->now_ns;
}

bool PrimarySnapshots::ServeWaiting() {
  Runtime& runtime = *parts_.runtime;
  if (runtime.now_ns >= sweep_at_ns_) {
    sweep_at_ns_ = runtime.now_ns + kSweepSnapshotsNs;
    // Writers make a snapshot of names grow, also while its client is silent.
    for (auto& [id, open] : open_) Recount(&open, open.snapshot->held_bytes());
    DropIf([&runtime](const Open& open) {
      return runtime.now_ns - open.used_ns >
             (runtime.snapshot_bytes > kMaxOpenSnapshotBytes
                  ? kShortSnapshotSilenceNs
                  : kMaxSnapshotSilenceNs);
    });
  }
  bool is_busy = false;
  for (size_t i = 0; i < waiting_.size();) {
    const auto next = waiting_.begin() + static_cast<ptrdiff_t>(i);
    if (next->time_record >= parts_.state->committed) {
      ++i;
      continue;
    }
    is_busy = true;
    if (!runtime.select_budget.AdmitsWaiting(this)) break;
    Request request = std::move(*next);
    waiting_.erase(next);
    CountWait(request);
    Run(std::move(request));
  }
  return is_busy;
}

bool PrimarySnapshots::awaits_time() const {
  return std::ranges::any_of(waiting_, [this](const Request& request) {
    return request.time_record >= parts_.state->committed;
  });
}

void PrimarySnapshots::CountWait(const Request& request) const {
  if (request.time_record) {
    parts_.answers->CountIfSlow(request.since_ns, request.time_record);
  } else {
    parts_.answers->CountIfQueuedLong(request.since_ns);
  }
}

void PrimarySnapshots::Run(Request request) {
  if (request.id == 0) {
    if (!parts_.state->keys.is_serving())
      return Refuse(request, wire::Result::kUnavailable,
                    wire::Reason::kStarting);
    return (request.flags & wire::kOfPrefix) != 0
               ? BeginOfPrefix(std::move(request))
               : BeginOfNames(std::move(request));
  }
  const auto found = open_.find(request.id);
  if (found == open_.end() || found->second.connection != request.connection)
    return Refuse(request, wire::Result::kNotFound);
  if (SendPage(request, request.id, &found->second)) return;
  Recount(&found->second, 0);
  open_.erase(found);
}

void PrimarySnapshots::BeginOfPrefix(Request request) {
  replica::ReplicaState& state = *parts_.state;
  if (request.names().size() > kMaxKeyBytes)
    return Refuse(request, wire::Result::kInvalid);
  if (!FitsMap(request)) return Refuse(request, wire::Result::kMoved);
  // Nobody knows the keys of these values.
  if (state.missing.missing_count() > 0)
    return Refuse(request, wire::Result::kUnavailable, wire::Reason::kHole);
  if (!request.time_record && state.live.min_expiry() <= parts_.NowMs())
    return AwaitTime(std::move(request));
  if (!HasMemoryFor(request)) return;
  ++parts_.runtime->counters.lists;
  Begin(request, std::make_unique<replica::NameSnapshot>(
                     &state, request.names(),
                     (request.flags & wire::kWithReserved) != 0));
}

void PrimarySnapshots::BeginOfNames(Request request) {
  std::string_view names = request.names();
  auto found = std::make_unique<replica::ValueSnapshot>(
      parts_.state, /*expected_keys=*/std::min<size_t>(names.size() / 8, 1024));
  const wire::Result result = LookUp(request, found.get());
  parts_.runtime->select_budget.Spend(kBytesPerLookup * found->size());
  if (result == wire::Result::kUnavailable)
    return AwaitTime(std::move(request));
  if (result != wire::Result::kOk) return Refuse(request, result);
  if (found->value_bytes() > std::min<uint64_t>(request.terms.max_value_bytes,
                                                wire::kMaxSnapshotValueBytes)) {
    const wire::SnapshotPage page{.rest_bytes = found->value_bytes()};
    parts_.answers->Paged(request.connection, request.tag, {},
                          {reinterpret_cast<const char*>(&page), sizeof(page)},
                          parts_.state->committed);
    return;
  }
  // A snapshot that fits into its first page is never open.
  const uint64_t max_bytes =
      sizeof(wire::SnapshotPage) + found->value_bytes() +
      found->size() * (sizeof(wire::BundleEntry) + sizeof(wire::BundleTtl));
  if (max_bytes > parts_.answers->RoomOfNext(request.connection) &&
      !HasMemoryFor(request)) {
    return;
  }
  for (size_t i = 0; i < found->size(); ++i) {
    parts_.answers->CountBundled(request.connection, wire::TakeName(&names).key,
                                 found->value_bytes(i));
  }
  Begin(request, std::move(found));
}

wire::Result PrimarySnapshots::LookUp(const Request& request,
                                      replica::ValueSnapshot* found) {
  const replica::ReplicaState& state = *parts_.state;
  const uint64_t now_ms = parts_.NowMs();
  // In groups, so that the keys wait for index and record together.
  std::array<std::pair<wire::Name, uint64_t>, 32> group;
  for (std::string_view names = request.names(); !names.empty();) {
    size_t count = 0;
    for (; count < group.size() && !names.empty(); ++count) {
      const wire::Name name = wire::TakeName(&names);
      if (name.key.empty() || found->size() + count == wire::kMaxSnapshotNames)
        return wire::Result::kInvalid;
      group[count] = {name, HashKey(name.key)};
      state.index.Prefetch(group[count].second);
    }
    for (const auto& [name, hash] : std::span(group).first(count))
      state.index.PrefetchRecord(hash);
    for (const auto& [name, hash] : std::span(group).first(count)) {
      if (!state.keys.Serves(name.key, hash))
        return FitsMap(request) ? wire::Result::kNotFound
                                : wire::Result::kMoved;
      const ReadVerdict verdict = ReadAtPrimary(parts_, hash, name.key);
      // Among many keys, another one may always be just expiring. So only the
      // time of the request counts.
      if (verdict.awaits_time && !request.time_record)
        return wire::Result::kUnavailable;
      if (verdict.kind != ReadVerdict::Kind::kHere &&
          verdict.kind != ReadVerdict::Kind::kAbsent) {
        return wire::Result::kNotFound;
      }
      found->Add(verdict.record, name.wants_head, now_ms);
    }
  }
  return wire::Result::kOk;
}

bool PrimarySnapshots::FitsMap(const Request& request) const {
  const replica::ReplicaState& state = *parts_.state;
  const ShardCounts& counts = state.pool->shard_counts();
  const uint32_t shards = request.terms.shards;
  return shards >= counts.first && shards <= counts.named &&
         state.shard.value() < shards &&
         state.keys.served() ==
             RangeOf(state.shard.value(), counts.first, shards);
}

void PrimarySnapshots::AwaitTime(Request request) {
  WHALE_CHECK(!request.time_record);
  request.time_record = appender_->ReachTime(parts_.NowMs());
  if (!request.time_record)
    return Refuse(request, wire::Result::kUnavailable,
                  wire::Reason::kWindowFull);
  waiting_.emplace_back(std::move(request)).since_ns = parts_.runtime->now_ns;
}

bool PrimarySnapshots::HasMemoryFor(const Request& request) {
  if (parts_.runtime->snapshot_bytes <= kMaxOpenSnapshotBytes) return true;
  Refuse(request, wire::Result::kResourceExhausted, wire::Reason::kQueueFull);
  return false;
}

void PrimarySnapshots::Begin(const Request& request,
                             std::unique_ptr<replica::Snapshot> begun) {
  Open open{.snapshot = std::move(begun),
            .connection = request.connection,
            .watermark = parts_.state->committed,
            .is_of_prefix = (request.flags & wire::kOfPrefix) != 0};
  if (!SendPage(request, last_id_ + 1, &open)) return;
  Recount(&open, open.snapshot->held_bytes());
  open_.emplace(++last_id_, std::move(open));
}

bool PrimarySnapshots::SendPage(const Request& request, uint64_t id,
                                Open* open) {
  open->used_ns = parts_.runtime->now_ns;
  const size_t in_message = parts_.answers->RoomOfNext(request.connection);
  size_t max_bytes = std::clamp<uint64_t>(
      request.buffer.length_bytes, in_message, wire::kMaxSnapshotPageBytes);
  // A longer page needs one of the server's buffers, and none may be free.
  for (;; max_bytes = in_message) {
    std::string page(sizeof(wire::SnapshotPage), '\0');
    const std::optional<uint64_t> rest_bytes =
        open->snapshot->Read(request.offset, max_bytes - page.size(), &page);
    if (!rest_bytes) {
      Refuse(request, wire::Result::kNotFound);
      return false;
    }
    const wire::SnapshotPage header{.id = *rest_bytes == 0 ? 0 : id,
                                    .rest_bytes = *rest_bytes,
                                    .shard = parts_.state->shard.value()};
    std::memcpy(page.data(), &header, sizeof(header));
    parts_.runtime->select_budget.Spend(
        open->is_of_prefix ? primary::ScanBudget::kTurnBytes : page.size());
    if (parts_.answers->Paged(request.connection, request.tag, request.buffer,
                              page, open->watermark)) {
      return *rest_bytes != 0;
    }
    WHALE_CHECK(max_bytes > in_message);
  }
}

void PrimarySnapshots::Recount(Open* open, uint64_t bytes) const {
  if (bytes != 0) bytes += kMinOpenSnapshotBytes;
  parts_.runtime->snapshot_bytes +=
      bytes - std::exchange(open->counted_bytes, bytes);
}

template <typename Predicate>
void PrimarySnapshots::DropIf(Predicate is_over) {
  for (auto at = open_.begin(); at != open_.end();) {
    if (is_over(at->second)) {
      Recount(&at->second, 0);
      at = open_.erase(at);
    } else {
      ++at;
    }
  }
}

void PrimarySnapshots::OnConnectionLost(fabric::ConnectionId connection) {
  std::erase_if(waiting_, [connection](const Request& request) {
    return request.connection == connection;
  });
  DropIf(
      [connection](const Open& open) { return open.connection == connection; });
}

void PrimarySnapshots::Stop() {
  for (const Request& request : waiting_) {
    CountWait(request);
    Refuse(request, wire::Result::kWrongEpoch);
  }
  waiting_.clear();
  DropIf([](const Open&) { return true; });
}

void PrimarySnapshots::Refuse(const Request& request, wire::Result result,
                              wire::Reason reason) const {
  parts_.answers->Refuse(request.connection, wire::RequestType::kSnapshot,
                         request.tag, result, reason);
}

}  // namespace whale::node
