#include "gateway/session/transaction.h"

#include <algorithm>
#include <utility>

#include "gateway/protocol/command.h"

namespace whale::gateway {
namespace {

constexpr size_t kMaxQueuedBytes = 32 << 20;

}  // namespace

bool Transaction::Add(std::unique_ptr<Call> call, size_t bytes) {
  if (bytes_ + bytes > kMaxQueuedBytes) return false;
  bytes_ += bytes;
  queue_.push_back(std::move(call));
  return true;
}

void Transaction::Discard() {
  QueuedCalls().swap(queue_);
  if (replay_.empty()) bytes_ = 0;
  is_queuing_ = is_command_refused_ = false;
  Unwatch();
}

void Transaction::Watch(Condition unchanged) {
  if (watches_too_much()) return;
  if (!watched_keys_.insert(unchanged.key).second) return;
  watched_bytes_ += 2 * unchanged.key.size();
  watched_.push_back(std::move(unchanged));
}

void Transaction::Unwatch() {
  watched_.clear();
  watched_keys_.clear();
  watched_bytes_ = 0;
  is_watch_refused_ = false;
}

void Transaction::OnCommandRefused() {
  if (is_queuing_) is_command_refused_ = true;
}

std::string_view Transaction::WhyAborted() const {
  if (is_command_refused_) {
    return "EXECABORT Transaction discarded because of previous errors.";
  }
  if (is_watch_refused_) {
    return "EXECABORT Transaction discarded because WATCH was refused on this "
           "connection.";
  }
  return {};
}

void Transaction::Execute(QueuedCalls calls) {
  replay_ = std::move(calls);
  std::ranges::reverse(replay_);
  writes_left_ = std::ranges::count_if(replay_, [](const auto& call) {
    return (call->command().flags & kWrites) != 0;
  });
}

std::unique_ptr<Call> Transaction::TakeNext() {
  std::unique_ptr<Call> call = std::move(replay_.back());
  replay_.pop_back();
  if (replay_.empty()) {
    bytes_ = 0;
    replay_.shrink_to_fit();
  }
  return call;
}

}  // namespace whale::gateway
