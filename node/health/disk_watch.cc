#include "node/health/disk_watch.h"

#include <algorithm>
#include <utility>

#include "common/units.h"
#include "proto/evidence.h"

namespace whale::node {
namespace {

// A larger group counts with its time for so many bytes: a disk is not slow
// because it has much to write.
constexpr uint64_t kUsualGroupBytes = 256 * kKiB;
// While a check is under way, up to this age of it.
constexpr int64_t kCheckLookEveryNs = 5'000'000;
constexpr int64_t kCheckLookForNs = 500'000'000;

}  // namespace

void DiskWatch::Check(uint64_t number) {
  if (number == 0 || number == asked_ || !has_disk()) return;
  // A disk that hangs gets no pile of them.
  if (!is_checking()) {
    asked_at_ns_ = runtime_->now_ns;
    // Rewrites the first block of the superblock as it is.
    ticket_ = domain().Persist(runtime_->pool->mapping().base, 1);
  }
  asked_ = number;
}

bool DiskWatch::Look() {
  if (!is_checking() || domain().durable() < ticket_) return false;
  checked_ = asked_;
  check_ns_ = runtime_->now_ns - asked_at_ns_;
  return true;
}

int64_t DiskWatch::NextLookNs() const {
  return is_checking() && runtime_->now_ns - asked_at_ns_ < kCheckLookForNs
             ? runtime_->now_ns + kCheckLookEveryNs
             : INT64_MAX;
}

bool DiskWatch::Tick(uint64_t lease_us) {
  const pmem::PersistenceDomain::Syncs syncs = domain().syncs();
  // Nobody waits for a disk that may lag, until it is behind.
  if (std::exchange(finished_, syncs.finished) != syncs.finished &&
      (!domain().lags() || domain().is_behind())) {
    const uint64_t parts =
        std::max<uint64_t>(syncs.last_bytes / kUsualGroupBytes, 1);
    syncs_.Add(syncs.last_ns / static_cast<int64_t>(parts), runtime_->now_ns);
  }
  // The coordinator decides in this time. Later, the regular reports suffice.
  const auto stalled_us = static_cast<uint64_t>(syncs.running_ns / 1000);
  const uint64_t hung_us = HungAfterUs(lease_us);
  const bool is_stalled = stalled_us >= hung_us / 2;
  return std::exchange(was_stalled_, is_stalled) != is_stalled ||
         (is_stalled && stalled_us < 2 * hung_us);
}

void DiskWatch::FillReport(proto::ServerReport* report) const {
  if (!has_disk()) return;
  proto::DiskEvidence* evidence = report->mutable_disk_evidence();
  evidence->set_stalled_us(
      static_cast<uint64_t>(domain().syncs().running_ns / 1000));
  evidence->set_sync_us(syncs_.MedianUs(runtime_->now_ns));
  evidence->set_best_sync_us(syncs_.best_us());
  evidence->set_check(checked_);
  evidence->set_check_us(static_cast<uint64_t>(check_ns_ / 1000));
}

}  // namespace whale::node
