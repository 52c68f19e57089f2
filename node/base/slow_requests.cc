#include "node/base/slow_requests.h"

#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/check.h"

namespace whale::node {
namespace {

// A quicker fetch is not the longest stage of any slow write.
constexpr int64_t kLateValueNs = SlowRequests::kSlowNs / 4;
constexpr size_t kMaxLateValues = 256;

// Continues "waited for".
std::string AwaitedText(Wait wait) {
  const std::string who = wait.server == ServerId()
                              ? "all other members"
                              : absl::StrCat("server ", wait.server.value());
  switch (wait.stage) {
    case WaitStage::kPacing:
      return "earlier writes to pass the link or disk of " + who;
    case WaitStage::kWindow:
      return who + " to store earlier writes";
    case WaitStage::kLearner:
      return "a new replica to catch up";
    case WaitStage::kSegment:
      return "a free segment at " + who;
    case WaitStage::kSpace:
      return "free space in the pool of " + who;
    case WaitStage::kConflict:
      return "a transaction that had lost a conflict on the same key";
    case WaitStage::kValue:
      return "the client to send the value";
    case WaitStage::kCommit:
      return "an acknowledgement from " + who;
    case WaitStage::kDisk:
      return "the disk of " + who;
    case WaitStage::kReplicas:
      return "a durable copy at " + who;
    case WaitStage::kLease:
      return who + " to confirm the epoch";
    case WaitStage::kPrimary:
      return "the primary, " + who;
    case WaitStage::kCpu:
      return "the thread of " + who + ", which was stopped or busy";
    case WaitStage::kNone:
      break;
  }
  return "";
}

std::string CauseText(Wait wait) {
  return absl::StrCat(AwaitedText(wait), " (", std::string(wait.name()), ")");
}

// Returns true if a line may be logged now, and then begins the next pause.
bool TakeLine(int64_t* next_line_ns, int64_t now_ns) {
  if (now_ns < *next_line_ns) return false;
  *next_line_ns = now_ns + SlowRequests::kLinePauseNs;
  return true;
}

}  // namespace

WaitHistory& SlowRequests::HistoryOf(ShardId shard) {
  if (shard.value() >= histories_.size()) histories_.resize(shard.value() + 1);
  return histories_[shard.value()];
}

void SlowRequests::OnValueFetched(fabric::ConnectionId connection, uint64_t tag,
                                  int64_t took_ns) {
  if (took_ns < kLateValueNs) return;
  if (late_values_.size() == kMaxLateValues) late_values_.pop_front();
  late_values_.push_back({connection, tag, took_ns});
}

void SlowRequests::OnRead(ShardId shard, int64_t since_ns, int64_t now_ns) {
  OnRequest("read", shard, HistoryOf(shard).Longest({since_ns}), since_ns,
            now_ns);
}

void SlowRequests::OnWrite(ShardId shard, fabric::ConnectionId connection,
                           uint64_t tag, WaitingRequest write, int64_t now_ns) {
  WHALE_CHECK(write.position.has_value());
  for (size_t i = 0; i < late_values_.size(); ++i) {
    LateValue& value = late_values_[i];
    if (value.connection == connection && value.tag == tag) {
      write.value_ns = std::exchange(value, {}).took_ns;
    }
  }
  const Wait wait = HistoryOf(shard).Longest(write);
  // The read gate has counted a write without effect that has waited there.
  if (wait.stage == WaitStage::kLease) return;
  OnRequest("write", shard, wait, write.since_ns, now_ns);
}

void SlowRequests::OnRequest(std::string_view kind, ShardId shard, Wait wait,
                             int64_t since_ns, int64_t now_ns) {
  // Samples are taken between turns, so a request without any has spent its
  // time within a single turn.
  if (!wait) wait = OwnThread();
  if (!Count(wait, 1, now_ns)) return;
  LogRequests(wait,
              absl::StrCat("a ", std::string(kind), " of shard ", shard.value(),
                           " took ", (now_ns - since_ns) / 1'000'000,
                           " ms, and waited longest for ", CauseText(wait)));
}

void SlowRequests::OnPause(int64_t late_ns, uint64_t requests, int64_t now_ns) {
  const std::string length =
      absl::StrCat("at least ", late_ns / 1'000'000, " ms");
  if (requests > 0 && Count(OwnThread(), requests, now_ns)) {
    LogRequests(OwnThread(),
                absl::StrCat(requests, requests == 1 ? " request" : " requests",
                             " arrived during a pause of ", length,
                             ", and waited for ", CauseText(OwnThread())));
  } else if (requests == 0 && TakeLine(&next_pause_line_ns_, now_ns)) {
    Log("server: the thread of this server was stopped or busy for " + length);
  }
}

void SlowRequests::OnSlowSync(int64_t took_ns, int64_t now_ns) {
  if (!TakeLine(&next_sync_line_ns_, now_ns)) return;
  Log(absl::StrCat("disk: a sync of this server's disk took about ",
                   took_ns / 1'000'000, " ms"));
}

bool SlowRequests::Count(Wait wait, uint64_t requests, int64_t now_ns) {
  WHALE_CHECK(static_cast<bool>(wait));
  counters_->slow_requests[static_cast<size_t>(wait.stage)] += requests;
  Cause& cause = causes_[wait];
  if (now_ns - cause.incident_ns > kForgetNs) {
    cause.incidents = 0;
    cause.requests = 0;
  }
  if (cause.incidents == 0 || now_ns - cause.incident_ns >= kIncidentNs) {
    cause.incident_ns = now_ns;
    ++cause.incidents;
  }
  cause.requests += requests;
  if (TakeLine(&cause.next_line_ns, now_ns)) return true;
  cause.unlogged += requests;
  return false;
}

void SlowRequests::LogRequests(Wait wait, std::string text) {
  if (const uint64_t more = std::exchange(causes_.at(wait).unlogged, 0)) {
    absl::StrAppend(&text, "; so did ", more, " more since the last such line");
  }
  Log("request: " + text);
}

void SlowRequests::Log(std::string_view text) const {
  if (options_->warn) options_->warn(std::string(kSlowLine).append(text));
}

std::vector<std::string> SlowRequests::Recurring(int64_t now_ns) const {
  std::vector<std::string> texts;
  for (const auto& [wait, cause] : causes_) {
    if (cause.incidents < kRecurringIncidents ||
        now_ns - cause.incident_ns > kForgetNs) {
      continue;
    }
    texts.push_back(
        absl::StrCat(cause.requests, " have taken over ", kSlowNs / 1'000'000,
                     " ms, and waited longest for ", CauseText(wait)));
  }
  return texts;
}

}  // namespace whale::node
