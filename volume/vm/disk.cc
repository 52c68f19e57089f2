#include "volume/vm/disk.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "common/status_macros.h"
#include "volume/vm/layout.h"

namespace whale::vm {

namespace {

// Times the bytes at which a checkpoint is due.
constexpr uint64_t kMaxOverflow = 10;

}  // namespace

void DiskChanges::Zero(uint64_t offset, uint64_t bytes) {
  zeros.Assign({.offset = offset, .bytes = bytes});
  const uint64_t end = offset + bytes;
  auto page = pages.lower_bound(offset / kPageBytes);
  while (page != pages.end() && page->first * kPageBytes < end) {
    const uint64_t start = page->first * kPageBytes;
    const uint64_t from = std::max(offset, start);
    const uint64_t length = std::min(end, start + kPageBytes) - from;
    std::memset(&page->second[from - start], 0, length);
    page = length == kPageBytes ? pages.erase(page) : std::next(page);
  }
}

void DiskChanges::CopyTo(uint64_t offset, std::span<char> buffer) const {
  zeros.CopyTo(offset, buffer);
  const uint64_t end = offset + buffer.size();
  for (auto page = pages.lower_bound(offset / kPageBytes);
       page != pages.end() && page->first * kPageBytes < end; ++page) {
    const uint64_t start = page->first * kPageBytes;
    const uint64_t from = std::max(offset, start);
    std::memcpy(buffer.data() + (from - offset), &page->second[from - start],
                std::min(end, start + kPageBytes) - from);
  }
}

absl::Status DiskChanges::WriteTo(Store* store) const {
  absl::Status status;
  zeros.ForEachIn(0, UINT64_MAX, [&](const volume::Piece& range) {
    if (!status.ok()) return;
    status = store->Zero(Layout::kDisk + range.offset, range.bytes);
  });
  WHALE_RETURN_IF_ERROR(status);
  for (const auto& [number, page] : pages) {
    WHALE_RETURN_IF_ERROR(store->Write(Layout::kDisk + number * kPageBytes,
                                       {page.data(), page.size()}));
  }
  return absl::OkStatus();
}

absl::Status Disk::ReadLocked(uint64_t offset, std::span<char> buffer) {
  status_.Update(store_->Read(Layout::kDisk + offset, buffer));
  sealed_.CopyTo(offset, buffer);
  open_.CopyTo(offset, buffer);
  return status_;
}

absl::Status Disk::Read(uint64_t offset, std::span<char> buffer) {
  const std::lock_guard lock(mutex_);
  return buffer.empty() ? status_ : ReadLocked(offset, buffer);
}

absl::Status Disk::Write(uint64_t offset, std::string_view bytes) {
  std::unique_lock lock(mutex_);
  unsealed_.wait(lock, [this] { return !is_sealed_ || !IsFullLocked(); });
  const size_t pages =
      open_.pages.size() + (is_sealed_ ? 0 : sealed_.pages.size());
  if (pages * kPageBytes >= kMaxOverflow * max_open_bytes_) {
    return absl::ResourceExhaustedError("a checkpoint must come first");
  }
  while (!bytes.empty()) {
    const uint64_t number = offset / kPageBytes;
    const uint64_t within = offset % kPageBytes;
    const size_t length = std::min(bytes.size(), kPageBytes - within);
    if (length < kPageBytes && !open_.pages.contains(number)) {
      std::array<char, kPageBytes> old{};
      WHALE_RETURN_IF_ERROR(ReadLocked(offset - within, old));
      open_.pages[number] = old;
    }
    std::memcpy(&open_.pages[number][within], bytes.data(), length);
    bytes.remove_prefix(length);
    offset += length;
  }
  return status_;
}

absl::Status Disk::Zero(uint64_t offset, uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  open_.Zero(offset, bytes);
  return status_;
}

bool Disk::IsFullLocked() const {
  return open_.pages.size() * kPageBytes >= max_open_bytes_;
}

bool Disk::IsFull() const {
  const std::lock_guard lock(mutex_);
  return IsFullLocked();
}

absl::StatusOr<const DiskChanges*> Disk::Seal() {
  const std::lock_guard lock(mutex_);
  WHALE_RETURN_IF_ERROR(status_);
  open_.zeros.ForEachIn(0, UINT64_MAX, [this](const volume::Piece& range) {
    sealed_.Zero(range.offset, range.bytes);
  });
  open_.pages.merge(sealed_.pages);  // keeps the newer ones
  sealed_.pages = std::exchange(open_, {}).pages;
  is_sealed_ = true;
  return &sealed_;
}

void Disk::Unseal() {
  const std::lock_guard lock(mutex_);
  sealed_ = {};
  is_sealed_ = false;
  unsealed_.notify_all();
}

void Disk::Withdraw() {
  const std::lock_guard lock(mutex_);
  is_sealed_ = false;
  unsealed_.notify_all();
}

}  // namespace whale::vm
