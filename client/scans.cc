// Runs ordered scans, and keeps requests for pages of keys within what a server
// admits.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/core_impl.h"
#include "client/key_list.h"
#include "client/readers/scan_merge.h"
#include "client/readers/scan_page.h"
#include "proto/shard_counts.h"

namespace whale::client {
namespace {

uint8_t ScanFlagsOf(const ScanOptions& options) {
  return wire::kOrdered | (options.keys_only ? wire::kKeysOnly : 0) |
         (options.with_reserved ? wire::kWithReserved : 0) |
         (options.if_sorted ? wire::kIfSorted : 0);
}

}  // namespace

// Does the I/O of a ScanMerge. The callbacks of its requests own it.
class Core::Impl::RunningScan
    : public std::enable_shared_from_this<RunningScan> {
 public:
  RunningScan(Impl* core, const ScanOptions& options, int64_t timeout_ns,
              ScanDone done)
      : core_(core),
        merge_(options),
        flags_(ScanFlagsOf(options)),
        timeout_ns_(timeout_ns),
        deadline_ns_(core->DeadlineAfter(timeout_ns)),
        done_(std::move(done)) {}

  // `check`: of the options.
  void Start(absl::Status check) {
    if (!check.ok() || merge_.is_done()) {
      // Callbacks run inside Step.
      core_->Finish(
          NewOperation([](RunningScan& scan, OperationResult&& result) {
            scan.End(std::move(result.status));
          }),
          std::move(check));
      return;
    }
    // Without a map, the first page tells of other shards, if there are any.
    Plan();
    Continue();
  }

 private:
  // Returns an operation with the scan's deadline. `take` does not run if the
  // scan has ended before.
  template <typename Take>
  PendingOperation* NewOperation(Take take) {
    PendingOperation* pending = core_->NewOperation();
    pending->timeout_ns = timeout_ns_;
    pending->done = [scan = shared_from_this(),
                     take](OperationResult&& result) {
      if (scan->done_ != nullptr) take(*scan, std::move(result));
    };
    ++core_->in_flight_;
    core_->StartDeadline(pending, deadline_ns_);
    return pending;
  }

  void Route(PendingOperation* pending) {
    if (core_->has_map_) {
      core_->ToShard(pending);
    } else {
      core_->Place(pending);
    }
  }

  void Plan() { merge_.Plan(CountsOf(core_->map_), core_->map_.key_tags()); }

  void Continue() {
    while (const std::optional<ScanMerge::Ask> ask = merge_.NextAsk()) {
      PendingOperation* pending = NewOperation(
          [tag = ask->tag](RunningScan& scan, OperationResult&& page) {
            scan.OnPage(tag, page);
          });
      pending->type = wire::RequestType::kList;
      pending->flags = flags_;
      pending->key_hash = ask->shard;
      pending->argument = ask->max_entries;
      pending->lifetime_ms = ask->scan_limit;
      pending->expires_ms = 0;
      pending->value_bytes = static_cast<uint32_t>(ask->end.size());
      pending->Keep(ask->start, {}, ask->end);
      Route(pending);
    }
    if (merge_.is_done()) FetchValues();
  }

  void OnPage(ScanMerge::Tag tag, OperationResult& page) {
    if (merge_.is_done()) return;
    if (!page.status.ok()) return End(page.status);
    switch (merge_.OnPage(tag, std::move(page.value))) {
      case ScanMerge::Outcome::kTaken:
        break;
      case ScanMerge::Outcome::kWrongRange:
        Plan();
        break;
      case ScanMerge::Outcome::kNotSorted:
        return End(absl::FailedPreconditionError(
            "a shard has not sorted its keys; scan without `if_sorted`"));
      case ScanMerge::Outcome::kMalformed:
        return End(absl::InternalError("a page of the scan is malformed"));
    }
    Continue();
  }

  void FetchValues() {
    fetching_ = merge_.unfetched().size();
    if (fetching_ == 0) return End(absl::OkStatus());
    for (const size_t index : merge_.unfetched()) {
      const ScanEntry& entry = merge_.result().entries[index];
      PendingOperation* pending =
          NewOperation([index](RunningScan& scan, OperationResult&& read) {
            scan.OnValue(index, std::move(read));
          });
      core_->FillIn({.key = entry.key}, pending);
      // Shorter values come in the reply itself.
      if (sizeof(wire::Reply) + entry.value_bytes > fabric::kMaxMessageBytes) {
        pending->room_bytes = entry.value_bytes;
      }
      Route(pending);
    }
  }

  void OnValue(size_t index, OperationResult&& read) {
    std::vector<ScanEntry>& entries = merge_.result().entries;
    ScanEntry& entry = entries[index];
    if (read.status.ok()) {
      entry.value = std::move(read.value);
      entry.version = read.version;
      entry.value_bytes = static_cast<uint32_t>(entry.value.size());
      entry.typed = read.typed;
    } else if (absl::IsNotFound(read.status)) {
      entry.key.clear();
    } else {
      return End(std::move(read.status));
    }
    if (--fetching_ > 0) return;
    std::erase_if(entries, [](const ScanEntry& e) { return e.key.empty(); });
    End(absl::OkStatus());
  }

  void End(absl::Status status) {
    ScanDone done = std::exchange(done_, nullptr);
    if (status.ok()) {
      done(std::move(merge_.result()));
    } else {
      done(std::move(status));
    }
  }

  Impl* const core_;
  ScanMerge merge_;
  const uint8_t flags_;
  const int64_t timeout_ns_;
  const int64_t deadline_ns_;
  ScanDone done_;  // null once it has run
  size_t fetching_ = 0;
};

void Core::Impl::Scan(const ScanOptions& options, int64_t timeout_ns,
                      ScanDone&& done) {
  std::make_shared<RunningScan>(this, options, timeout_ns, std::move(done))
      ->Start(CheckScan(options));
}

void Core::Scan(const ScanOptions& options, int64_t timeout_ns,
                ScanDone&& done) {
  impl_->Scan(options, timeout_ns, std::move(done));
}

Core::Impl::SendResult Core::Impl::SendList(Link* link,
                                            PendingOperation* operation) {
  const bool is_scan = (operation->flags & wire::kOrdered) != 0;
  if (is_scan && (link->features & wire::kServesScans) == 0) {
    Finish(operation, absl::UnimplementedError(absl::StrCat(
                          "server ", link->server,
                          " is of a release without ordered scans; upgrade "
                          "it, or list the keys")));
    return SendResult::kSent;
  }
  if (is_scan && link->lists >= ((link->features & wire::kJoinsScans) != 0
                                     ? wire::kMaxJoinedScans
                                     : wire::kMaxListsPerClient)) {
    OperationQueue::Remove(operation);
    link->held_scans.PushBack(operation);
    return SendResult::kSent;
  }
  const size_t size =
      sizeof(wire::Request) + operation->key.size() + operation->value.size();
  std::byte* out = fabric_->BeginMessage(link->connection, size);
  if (out == nullptr) return SendResult::kLinkBlocked;
  const Attempt* attempt = BeginAttempt(link, operation, nullptr);
  WriteListMessage(*operation, TagOf(*attempt), out);
  fabric_->EndMessage(link->connection, size);
  ++link->lists;
  return SendResult::kSent;
}

std::optional<wire::Result> Core::Impl::TakeListReply(
    const Attempt& attempt, const fabric::Event& event, wire::Result result) {
  --attempt.link->lists;
  attempt.link->queue.PushFront(attempt.link->held_scans);
  const PendingOperation* const operation = attempt.operation;
  if (result != wire::Result::kOk || operation == nullptr) return result;
  const std::string_view bytes(
      reinterpret_cast<const char*>(event.data) + sizeof(wire::Reply),
      event.length_bytes - sizeof(wire::Reply));
  if ((operation->flags & wire::kOrdered) == 0) {
    return IsKeyPage(bytes) ? std::optional(result) : std::nullopt;
  }
  const std::optional<PageView> page = ReadScanPage(bytes, operation->key);
  if (!page) return std::nullopt;
  // The merge plans by the map, so it must not get a page from ahead of it.
  const ShardCounts counts = CountsOf(map_);
  const bool fits_map = page->range() == RangeOf(operation->shard->number,
                                                 counts.first, counts.routed);
  return fits_map ? result : wire::Result::kWrongEpoch;
}

}  // namespace whale::client
