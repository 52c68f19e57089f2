#include "tools/load/bulk_client.h"

#include <poll.h>

#include <algorithm>
#include <utility>

#include "client/sdk/internals.h"
#include "client/sdk/multi_write.h"
#include "client/sdk/sdk_impl.h"
#include "common/check.h"
#include "common/outage.h"

namespace whale::tools {
namespace {

// Shorter gaps are work or scheduling. If they counted, a busy command might
// never report an outage.
constexpr int64_t kMinBlockedNs = 10'000'000;
// A reply has the remaining TTL. If it lies unread, the key seems to expire so
// much later.
constexpr int64_t kMaxTtlAgeNs = 1'000'000'000;
constexpr uint64_t kBulkPipeline = 1;  // of all puts

}  // namespace

BulkClient::BulkClient(Client* client, absl::Duration timeout)
    : client_(client), max_blocked_ns_(absl::ToInt64Nanoseconds(timeout / 2)) {
  WHALE_CHECK(timeout > absl::ZeroDuration());
}

void BulkClient::GetAsync(const std::string& key, const ReadOptions& options,
                          Client::ReadDone done) {
  client_->GetAsync(
      key, options,
      [this, key, options, before_ns = UpdateBlockedNs(),
       done = std::move(done)](absl::StatusOr<ReadResult> read) mutable {
        const int64_t blocked_ns = UpdateBlockedNs() - before_ns;
        const bool has_ttl =
            read.ok() && read->lifetime != absl::InfiniteDuration();
        if ((IsOutage(read.status()) && blocked_ns > max_blocked_ns_) ||
            (has_ttl && blocked_ns > kMaxTtlAgeNs)) {
          GetAsync(key, options, std::move(done));
        } else {
          done(std::move(read));
        }
      });
}

void BulkClient::WriteAsync(client::MultiWriteCall* call, bool* has_ended) {
  // The pipeline stays set, because replies start the call's later writes.
  ClientInternals::CoreOf(*client_).SetPipeline(kBulkPipeline);
  call->Start(client_, ClientInternals::ImplOf(*client_).Later(
                           [has_ended](const client::OperationResult&) {
                             *has_ended = true;
                           }));
}

// It does not wait inside the client, which would end the puts before this
// class has noticed that the process was stopped, as by Ctrl-Z.
void BulkClient::Poll(absl::Duration max_wait) {
  UpdateBlockedNs();
  if (client_->Poll() > 0 || client_->in_flight() == 0 ||
      max_wait == absl::ZeroDuration()) {
    return;
  }
  UpdateBlockedNs();
  const absl::Duration wait = std::min(max_wait, client_->PrepareWait());
  const timespec limit = absl::ToTimespec(wait);
  pollfd replies{.fd = client_->descriptor(), .events = POLLIN};
  ppoll(&replies, 1, &limit, nullptr);
  UpdateBlockedNs(absl::ToInt64Nanoseconds(wait));
  client_->Poll();
}

int64_t BulkClient::UpdateBlockedNs(int64_t waited_ns) {
  const int64_t now_ns = clock_.NowNs();
  const int64_t gap_ns =
      now_ns - std::exchange(updated_at_ns_, now_ns) - waited_ns;
  if (gap_ns >= kMinBlockedNs) blocked_ns_ += gap_ns;
  if (blocked_ns_ - blocked_at_restart_ns_ > max_blocked_ns_) {
    ClientInternals::CoreOf(*client_).RenewPipeline(kBulkPipeline,
                                                    2 * max_blocked_ns_);
    blocked_at_restart_ns_ = blocked_ns_;
  }
  return blocked_ns_;
}

}  // namespace whale::tools
