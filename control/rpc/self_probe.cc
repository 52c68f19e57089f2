#include "control/rpc/self_probe.h"

#include <grpcpp/create_channel_posix.h>
#include <grpcpp/server_posix.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <utility>

#include "proto/control.grpc.pb.h"

namespace whale::control {
namespace {

// Fewer handshakes or calls delay no report noticeably.
constexpr uint32_t kLoadPerProbe = 16;
constexpr std::chrono::milliseconds kSelfProbePause{20};
constexpr std::chrono::seconds kSelfProbeTimeout{30};
// A handshake costs most some round trips after it was accepted.
constexpr int kProbesPerLoad = 4;

}  // namespace

void SelfProbe::Start(grpc::Server* server, Measure measure) {
  server_ = server;
  thread_ = std::thread([this, measure = std::move(measure)] { Run(measure); });
}

void SelfProbe::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
  channel_.reset();
}

void SelfProbe::NoteLoad() {
  if (++load_ % kLoadPerProbe != 0) return;
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_wanted_, true)) changed_.notify_one();
}

void SelfProbe::Run(const Measure& measure) {
  std::unique_lock lock(mutex_);
  for (int left = 0;; --left) {
    changed_.wait(lock, [&] { return is_stopping_ || is_wanted_ || left > 0; });
    if (is_stopping_) return;
    if (std::exchange(is_wanted_, false)) left = kProbesPerLoad;
    const auto next = std::chrono::steady_clock::now() + kSelfProbePause;
    lock.unlock();
    measure([this] { Call(); });
    lock.lock();
    if (std::chrono::steady_clock::now() > next) left = kProbesPerLoad;
    changed_.wait_until(lock, next, [this] { return is_stopping_; });
  }
}

// Over sockets, because gRPC's in-process channel would bypass its poller. The
// call has no token: a refusal takes the same way as a reply.
void SelfProbe::Call() {
  if (channel_ == nullptr) {
    std::array<int, 2> ends{};
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                   ends.data()) != 0) {
      return;
    }
    grpc::AddInsecureChannelFromFd(server_, ends[0]);
    channel_ = grpc::CreateInsecureChannelFromFd("self", ends[1]);
  }
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + kSelfProbeTimeout);
  proto::LeaderReply reply;
  const grpc::Status status =
      proto::Cluster::NewStub(channel_)->GetLeader(&context, {}, &reply);
  if (status.error_code() == grpc::StatusCode::UNAVAILABLE) channel_.reset();
}

}  // namespace whale::control
