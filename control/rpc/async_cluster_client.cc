#include "control/rpc/async_cluster_client.h"

#include <system_error>
#include <utility>

namespace whale::control {

AsyncClusterClient::Lane::Lane() = default;

// Most clients make no call for a long time, and need no thread until then.
void AsyncClusterClient::Lane::Add(absl::AnyInvocable<void()> call) {
  {
    std::unique_lock lock(mutex_);
    try {
      if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
    } catch (const std::system_error&) {
      lock.unlock();
      return call();  // at the limit of threads, waiting is better than failing
    }
    calls_.push_back(std::move(call));
  }
  added_.notify_one();
}

void AsyncClusterClient::Lane::Finish() {
  {
    std::lock_guard lock(mutex_);
    finishing_ = true;
  }
  added_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void AsyncClusterClient::Lane::Run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    added_.wait(lock, [this] { return finishing_ || !calls_.empty(); });
    if (calls_.empty()) return;
    absl::AnyInvocable<void()> call = std::move(calls_.front());
    calls_.pop_front();
    lock.unlock();
    call();
    lock.lock();
  }
}

AsyncClusterClient::AsyncClusterClient(
    const std::vector<std::string>& coordinators,
    const ClientSecurity& security)
    : client_(std::make_unique<ClusterClient>(coordinators, security)) {}

AsyncClusterClient::AsyncClusterClient(std::unique_ptr<ClusterClient> client)
    : client_(std::move(client)) {}

AsyncClusterClient::~AsyncClusterClient() {
  client_->Cancel();
  maps_.Finish();
  others_.Finish();
}

void AsyncClusterClient::GetMap(
    uint64_t known_version, absl::Duration wait, absl::Duration timeout,
    absl::AnyInvocable<void(absl::StatusOr<proto::ClusterMap>)> done) {
  maps_.Add(
      [this, known_version, wait, timeout, done = std::move(done)]() mutable {
        done(client_->GetMap(known_version, wait, timeout));
      });
}

void AsyncClusterClient::GetTicket(
    proto::GetTicketRequest request, absl::Duration timeout,
    absl::AnyInvocable<void(absl::StatusOr<proto::TicketReply>)> done) {
  others_.Add([this, request = std::move(request), timeout,
               done = std::move(done)]() mutable {
    done(client_->GetTicket(request, timeout));
  });
}

}  // namespace whale::control
