#include "sim/sim_memory.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <utility>

#include "common/check.h"
#include "common/units.h"

namespace whale::sim {

inline constexpr size_t kPageBytes = 4096;

SimMemory::SimMemory(size_t length_bytes, pmem::Survives survives)
    : length_bytes_(length_bytes),
      survives_(survives),
      memory_(new std::byte[length_bytes + kPageBytes]()) {
  WHALE_CHECK(length_bytes % kPageBytes == 0);
  const auto address = reinterpret_cast<uintptr_t>(memory_.get());
  live_ = memory_.get() + (RoundUp(address, kPageBytes) - address);
  if (survives == pmem::Survives::kPower) durable_.resize(length_bytes);
}

void SimMemory::UseDisk(World* world, int64_t max_write_ns, int64_t interval_ns,
                        const std::function<void()>& on_durable) {
  WHALE_CHECK(survives_ == pmem::Survives::kPower);
  interval_ = std::chrono::nanoseconds(interval_ns);
  make_disk_ = [=, this] {
    return std::make_unique<SimDisk>(world, std::span(live_, length_bytes_),
                                     durable_, max_write_ns, interval_ns / 2,
                                     on_durable);
  };
  disk_ = make_disk_();
}

bool SimMemory::Cover(const void* data, size_t length_bytes, size_t* begin,
                      size_t* end) const {
  if (length_bytes == 0 || !Contains(data)) return false;
  const size_t offset = static_cast<const std::byte*>(data) - live_;
  *begin = offset / 8 * 8;
  *end = std::min<size_t>(RoundUp(offset + length_bytes, 8), length_bytes_);
  return true;
}

void SimMemory::WriteBack(const void* data, size_t length_bytes) {
  if (crash_point_) crash_point_();
  size_t begin, end;
  if (durable_.empty() || !Cover(data, length_bytes, &begin, &end)) return;
  if (cpu_ != nullptr) cpu_->OnWriteBack();
  // Writing back what a peer has written finds no dirty cache line.
  if (media_ != nullptr &&
      std::memcmp(&on_media_[begin], live_ + begin, end - begin) != 0) {
    WriteToMedia(begin, end - begin);
  }
  if (make_disk_) {
    if (disk_ != nullptr) disk_->WriteBack(live_ + begin, end - begin);
    return;
  }
  pending_.push_back({begin, end - begin, pending_bytes_.size()});
  pending_bytes_.insert(pending_bytes_.end(), live_ + begin, live_ + end);
}

void SimMemory::FeedMedia(pmem::MediaModel* media, uint64_t host_offset) {
  media_ = media;
  host_offset_ = host_offset;
  on_media_.assign(live_, live_ + length_bytes_);
}

void SimMemory::WriteToMedia(size_t offset, size_t length_bytes) {
  media_->Write(host_offset_ + offset, length_bytes);
  std::memcpy(on_media_.data() + offset, live_ + offset, length_bytes);
}

pmem::Ticket SimMemory::Start() {
  if (!make_disk_) return Fence();
  if (crash_point_) crash_point_();
  return disk_ == nullptr ? 0 : disk_->Start();
}

pmem::Ticket SimMemory::newest() {
  return disk_ == nullptr ? 0 : disk_->Start();
}

pmem::Ticket SimMemory::durable() {
  return disk_ == nullptr ? 0 : disk_->durable();
}

bool SimMemory::is_behind() const {
  return disk_ != nullptr && disk_->is_behind();
}

void SimMemory::CountBackground(pmem::Background kind, uint64_t bytes) {
  if (disk_ != nullptr) disk_->CountBackground(kind, bytes);
}

uint64_t SimMemory::BacklogBytes(pmem::Background kind) {
  return disk_ == nullptr || lags() ? 0 : disk_->BacklogBytes(kind);
}

absl::Status SimMemory::Await(pmem::Ticket) {
  if (disk_ != nullptr) disk_->WriteAll();
  return absl::OkStatus();
}

void SimMemory::Flush(const void* data, size_t length_bytes,
                      std::function<void(bool)> done) {
  if (!make_disk_) {
    MakeDurable(data, length_bytes);
    done(true);
  } else if (disk_ == nullptr) {
    done(false);
  } else if (lags()) {
    done(true);  // Only visible: the server itself gives it to the disk.
  } else {
    disk_->WriteBack(data, length_bytes);
    disk_->WhenDurable(disk_->Start(), std::move(done));
  }
}

pmem::Ticket SimMemory::Fence() {
  if (crash_point_) crash_point_();
  if (cpu_ != nullptr) cpu_->OnFence();
  if (make_disk_) return disk_ == nullptr ? 0 : disk_->Fence();
  for (const Pending& range : pending_) {
    if (!kept_.empty()) break;
    std::memcpy(durable_.data() + range.offset,
                pending_bytes_.data() + range.data, range.length);
  }
  pending_.clear();
  pending_bytes_.clear();
  return 0;
}

void SimMemory::MakeDurable(const void* data, size_t length_bytes) {
  size_t begin, end;
  if (durable_.empty() || !kept_.empty() ||
      !Cover(data, length_bytes, &begin, &end)) {
    return;
  }
  std::memcpy(durable_.data() + begin, live_ + begin, end - begin);
}

void SimMemory::Crash(bool power, Prng& random) {
  WHALE_CHECK(kept_.empty());
  if (disk_ != nullptr) {
    std::exchange(disk_, nullptr)->Crash(random);
    if (lags() && !power) {
      // The next process first brings the disk up to the memory, in one step.
      durable_.assign(live_, live_ + length_bytes_);
    }
    is_restored_ |= lags() && power;
    kept_ = durable_;
    return;
  }
  kept_.assign(live_, live_ + length_bytes_);
  if (power) LosePower(random);
}

// Extremes are worth as much as mixtures: nothing, all, or some words.
void SimMemory::LosePower(Prng& random) {
  WHALE_CHECK(survives_ == pmem::Survives::kPower);
  const double share = std::clamp(random.NextDouble() * 2 - 0.5, 0.0, 1.0);
  for (size_t page = 0; page < length_bytes_; page += kPageBytes) {
    if (std::memcmp(&kept_[page], &durable_[page], kPageBytes) == 0) continue;
    for (size_t word = page; word < page + kPageBytes; word += 8) {
      if (std::memcmp(&kept_[word], &durable_[word], 8) == 0) continue;
      if (!random.Chance(share)) {
        std::memcpy(&kept_[word], &durable_[word], 8);
      }
    }
  }
  durable_ = kept_;
}

void SimMemory::Restart() {
  std::memcpy(live_, kept_.data(), length_bytes_);
  kept_ = {};
  pending_.clear();
  pending_bytes_.clear();
  if (make_disk_) disk_ = make_disk_();
}

void SimMemory::Blank() {
  std::memset(live_, 0, length_bytes_);
  std::fill(durable_.begin(), durable_.end(), std::byte{0});
}

void SimMemory::Replace(const std::vector<std::byte>& copy) {
  WHALE_CHECK(copy.size() == length_bytes_);
  std::memcpy(live_, copy.data(), length_bytes_);
  if (!durable_.empty()) durable_ = copy;
}

void SimMemory::Rot(size_t begin, size_t end, Prng& random) {
  const size_t at = begin + random.Below(end - begin);
  const auto bit = static_cast<std::byte>(1u << random.Below(8));
  live_[at] ^= bit;
  if (!durable_.empty()) durable_[at] ^= bit;
}

}  // namespace whale::sim
