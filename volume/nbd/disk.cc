#include "volume/nbd/disk.h"

#include <utility>

#include "common/status_macros.h"
#include "common/units.h"

namespace whale::volume::nbd {
namespace {

// Larger transactions would delay the fold, and save nothing.
constexpr uint64_t kDiskCacheBytes = kMiB;

}  // namespace

Disk::Disk(std::unique_ptr<Writer> writer, ClientOptions client)
    : client_(std::move(client)),
      info_(writer->info()),
      retrier_(info_.name, /*waits_for_space=*/false),
      writer_(std::move(writer)) {}

std::shared_ptr<Writer> Disk::writer() {
  const std::lock_guard lock(writer_mutex_);
  return writer_;
}

absl::Status Disk::Use(absl::FunctionRef<absl::Status(Writer&)> call) {
  while (true) {
    const std::shared_ptr<Writer> used = writer();
    absl::Status status = retrier_.Repeat([&] { return call(*used); });
    if (!absl::IsAborted(status)) return status;
    const std::lock_guard lock(change_mutex_);
    if (writer_ == used) return status;
  }
}

absl::Status Disk::Read(uint64_t offset, std::span<char> buffer) {
  return Use([&](Writer& writer) { return writer.Read(offset, buffer); });
}

absl::StatusOr<std::vector<VolumeRange>> Disk::Map(uint64_t offset,
                                                   uint64_t bytes) {
  std::vector<VolumeRange> ranges = {{.offset = offset, .bytes = bytes}};
  WHALE_RETURN_IF_ERROR(Use([&](Writer& writer) {
    auto mapped = writer.Map(offset, bytes);
    if (mapped.ok()) ranges = *std::move(mapped);
    // A listing may be refused while gets work. All may then be data.
    return writer.status();
  }));
  return ranges;
}

absl::Status Disk::Write(const Piece& piece,
                         absl::FunctionRef<bool()> is_wanted) {
  const std::lock_guard lock(change_mutex_);
  if (is_stopped_ || !is_wanted()) {
    return absl::CancelledError("the disk or the connection is closing");
  }
  return retrier_.Repeat([&]() -> absl::Status {
    if (writer_->transaction_bytes() >= kDiskCacheBytes) {
      WHALE_RETURN_IF_ERROR(writer_->Commit().status());
    }
    return writer_->Write(piece);
  });
}

absl::Status Disk::Flush() {
  return Use([](Writer& writer) -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(const uint64_t number, writer.Commit());
    return writer.Wait(number);
  });
}

void Disk::Tend() {
  const std::shared_ptr<Writer> used = writer();
  used->Commit().IgnoreError();  // the next flush has the same error
  if (used->has_blocked_zeros()) LetZerosPass();
}

// A record is never given up, except by the seal of the next writer.
void Disk::LetZerosPass() {
  const std::lock_guard lock(change_mutex_);
  if (is_stopped_ || !writer_->has_blocked_zeros()) return;
  std::shared_ptr<Writer> next;
  const absl::Status status = retrier_.Repeat([&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(next,
                           Writer::Open(client_, {.name = info_.name,
                                                  .owner = info_.owner,
                                                  .replaces = info_.owner}));
    return absl::OkStatus();
  });
  if (!status.ok()) return;  // the old writer reports what matters
  next->RepeatZerosFirst(writer_.get());
  const std::lock_guard writer_lock(writer_mutex_);
  writer_.swap(next);
}

absl::Status Disk::Stop() {
  retrier_.End();
  {
    const std::lock_guard lock(change_mutex_);
    is_stopped_ = true;
  }
  return Flush();
}

}  // namespace whale::volume::nbd
