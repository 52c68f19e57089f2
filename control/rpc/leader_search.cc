#include "control/rpc/leader_search.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/time/clock.h"
#include "control/rpc/channel.h"
#include "control/rpc/credentials.h"
#include "proto/control.grpc.pb.h"

namespace whale::control {
namespace {

using SearchClock = std::chrono::steady_clock;

// A search that takes longer than a failover is no longer in a hurry. Its
// coordinators may be far, too.
constexpr std::chrono::seconds kHurriesFor{5};
constexpr absl::Duration kHurriedRound = absl::Milliseconds(100);
constexpr absl::Duration kCalmRound = absl::Milliseconds(500);

}  // namespace

grpc::Status CallGetLeader(const std::shared_ptr<grpc::Channel>& channel,
                           grpc::ClientContext* context,
                           proto::LeaderReply* reply) {
  return proto::Cluster::NewStub(channel)->GetLeader(context, {}, reply);
}

class LeaderCalls::Impl {
 public:
  explicit Impl(const ClientSecurity& security)
      : maker_(ChannelMaker::Create(security)) {}

  grpc::StatusCode Call(const std::string& address, LeaderCall call,
                        absl::Duration timeout, proto::LeaderReply* reply) {
    const std::shared_ptr<grpc::Channel> channel = ChannelTo(address);
    if (channel == nullptr) return grpc::StatusCode::UNAVAILABLE;
    grpc::ClientContext context;
    maker_->Authorize(&context);
    context.set_deadline(absl::ToChronoTime(absl::Now() + timeout));
    if (!SetContext(&context)) return grpc::StatusCode::CANCELLED;
    const grpc::Status status = call(channel, &context, reply);
    SetContext(nullptr);
    if (!status.ok()) channels_.at(address)->StopRedialing();
    return status.error_code();
  }

  void Cancel() {
    const std::lock_guard lock(mutex_);
    is_cancelled_ = true;
    if (context_ != nullptr) context_->TryCancel();
  }

 private:
  // Null: the address or the certificates are of no use.
  std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address) {
    if (!maker_.ok()) return nullptr;
    std::shared_ptr<Channel>& channel = channels_[address];
    if (channel == nullptr) {
      channel = maker_->OpenLasting(address).value_or(nullptr);
    }
    return channel == nullptr ? nullptr : channel->ForCall();
  }
  // Returns false once it is cancelled.
  bool SetContext(grpc::ClientContext* context) {
    const std::lock_guard lock(mutex_);
    context_ = is_cancelled_ ? nullptr : context;
    return !is_cancelled_;
  }

  const absl::StatusOr<ChannelMaker> maker_;
  std::map<std::string, std::shared_ptr<Channel>> channels_;
  std::mutex mutex_;
  grpc::ClientContext* context_ = nullptr;  // guarded by mutex_
  bool is_cancelled_ = false;               // guarded by mutex_
};

LeaderCalls::LeaderCalls(const ClientSecurity& security)
    : impl_(std::make_unique<Impl>(security)) {}
LeaderCalls::~LeaderCalls() = default;
void LeaderCalls::Cancel() { impl_->Cancel(); }

uint64_t LeaderCalls::TermOf(const std::string& address, LeaderCall call,
                             absl::Duration timeout) {
  proto::LeaderReply reply;
  const grpc::StatusCode code = impl_->Call(address, call, timeout, &reply);
  return code == grpc::StatusCode::OK && reply.leads() ? reply.leader_term()
                                                       : 0;
}

bool LeaderCalls::Replies(const std::string& address, absl::Duration timeout,
                          proto::LeaderReply* reply, bool* refuses_token) {
  proto::LeaderReply unused;
  const grpc::StatusCode code = impl_->Call(address, CallGetLeader, timeout,
                                            reply != nullptr ? reply : &unused);
  if (refuses_token != nullptr) {
    *refuses_token = code == grpc::StatusCode::UNAUTHENTICATED;
  }
  return code != grpc::StatusCode::UNAVAILABLE &&
         code != grpc::StatusCode::DEADLINE_EXCEEDED &&
         code != grpc::StatusCode::CANCELLED;
}

LeaderSearch::LeaderSearch(std::vector<std::string> coordinators,
                           const ClientSecurity& security, LeaderCall call,
                           OnFound on_found)
    : coordinators_(std::move(coordinators)),
      call_(call),
      on_found_(std::move(on_found)),
      calls_(security),
      thread_([this] { Run(); }) {}

LeaderSearch::~LeaderSearch() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  calls_.Cancel();
  thread_.join();
}

void LeaderSearch::Expect(const std::string& silent, absl::Duration delay) {
  const std::lock_guard lock(mutex_);
  silent_ = silent;
  const Time late_at = SearchClock::now() + absl::ToChronoNanoseconds(delay);
  if (late_at >= late_at_) return;
  late_at_ = late_at;
  changed_.notify_all();
}

void LeaderSearch::End() {
  const std::lock_guard lock(mutex_);
  late_at_ = Time::max();
}

void LeaderSearch::Run() {
  std::unique_lock lock(mutex_);
  for (Time round_at; !stopping_;) {
    const Time now = SearchClock::now();
    const Time due = std::max(late_at_, round_at);
    if (due == Time::max()) {
      changed_.wait(lock);
    } else if (now < due) {
      changed_.wait_until(lock, due);
    } else {
      const absl::Duration round =
          now - late_at_ < kHurriesFor ? kHurriedRound : kCalmRound;
      round_at = now + absl::ToChronoNanoseconds(round);
      const std::string silent = silent_;
      lock.unlock();
      AskOthers(silent, 2 * round);
      lock.lock();
    }
  }
}

void LeaderSearch::AskOthers(const std::string& silent,
                             absl::Duration timeout) {
  for (const std::string& address : coordinators_) {
    if (address == silent) continue;
    const uint64_t term = calls_.TermOf(address, call_, timeout);
    if (term != 0) on_found_(address, term);
  }
}

}  // namespace whale::control
