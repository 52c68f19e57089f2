#include "pmem/disk_domain.h"

#include <utility>

#include "common/status_macros.h"
#include "common/units.h"

namespace whale::pmem {
namespace {

// A group that has grown so large does not wait for its time.
constexpr uint64_t kMostResting = 8 * kMiB;

}  // namespace

DiskDomain::DiskDomain(const std::byte* base, uint64_t length_bytes, int fd,
                       uint64_t offset_bytes, std::string path,
                       std::chrono::nanoseconds interval)
    // A disk that may lag gets long runs, for which direct writes gain nothing.
    : DiskDomain(interval.count() == 0 ? DirectWriter::Open(fd) : nullptr, base,
                 length_bytes, fd, offset_bytes, std::move(path), interval) {}

DiskDomain::DiskDomain(std::unique_ptr<DirectWriter> direct,
                       const std::byte* base, uint64_t length_bytes, int fd,
                       uint64_t offset_bytes, std::string path,
                       std::chrono::nanoseconds interval)
    : interval_(interval),
      blocks_(base, length_bytes,
              direct ? direct->block_bytes() : kDiskBlockBytes),
      reader_(base, fd, offset_bytes, path),
      writer_(fd, std::move(direct), offset_bytes, std::move(path),
              interval / 2, [this] {
                const std::lock_guard lock(mutex_);
                if (on_durable_) on_durable_();
              }) {}

void DiskDomain::set_on_durable(const std::function<void()>& on_durable) {
  const std::lock_guard lock(mutex_);
  on_durable_ = on_durable;
}

bool DiskDomain::MayRest() const {
  return (lags() || is_crowded_) && blocks_.closed_groups() == 0 &&
         blocks_.unwritten_bytes() < kMostResting && writer_.is_resting();
}

void DiskDomain::Turn() {
  if (writer_.Finish()) {
    blocks_.OnWritten();
    is_crowded_ = blocks_.unwritten_bytes() > 0;
  }
  if (lags() && blocks_.written() >= asked_) {
    written_until_ = asked_at_;
    asked_at_ = Clock::now();
    asked_ = blocks_.current();
  }
  if (MayRest()) return;
  const BlockGroup* group = blocks_.Take();
  const bool next_group_waits = blocks_.current() > blocks_.written() + 1;
  if (next_group_waits || (group != nullptr && is_crowded_))
    writer_.AskForRest();
  if (group != nullptr) writer_.Start(group);
}

Ticket DiskDomain::Fence() {
  const Ticket ticket = blocks_.Close();
  Turn();
  return ticket;
}

Ticket DiskDomain::Start() {
  const Ticket ticket = blocks_.current();
  Turn();
  return ticket;
}

Ticket DiskDomain::durable() {
  Turn();
  return blocks_.written();
}

PersistenceDomain::Unwritten DiskDomain::unwritten() const {
  if (blocks_.unwritten_bytes() == 0) return {};
  // Without an interval, a sync starts as soon as there is something to write.
  if (!lags()) return {blocks_.unwritten_bytes(), writer_.syncs().running_ns};
  return {.bytes = blocks_.unwritten_bytes(),
          .age_ns =
              std::chrono::nanoseconds(Clock::now() - written_until_).count()};
}

bool DiskDomain::is_behind() const {
  return blocks_.has_too_many() ||
         (lags() && unwritten().age_ns > interval_.count());
}

uint64_t DiskDomain::BacklogBytes(Background kind) {
  if (lags()) return 0;
  Turn();
  return blocks_.BacklogBytes(kind);
}

absl::Status DiskDomain::Await(Ticket ticket) {
  blocks_.Close();
  while (durable() < ticket) {
    WHALE_RETURN_IF_ERROR(writer_.status());
    writer_.Wait();
  }
  return absl::OkStatus();
}

}  // namespace whale::pmem
