#include "client/core/state/buffer_waits.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "client/core/state/shard.h"

namespace whale::client {
namespace {

// A shard that frees nothing for so long may be stuck.
constexpr int64_t kBufferStallNs = 250'000'000;

bool MayFreeSoon(const BufferShare& share, int64_t now_ns) {
  return share.held_bytes > 0 && now_ns - share.moved_ns < kBufferStallNs;
}

}  // namespace

void BufferWaits::SetShards(size_t count) {
  while (shares_.size() < count) shares_.emplace_back();
}

BufferRange* BufferWaits::TryTake(uint16_t shard, uint64_t bytes,
                                  int64_t now_ns) {
  return IsNext(shard) ? Take(shard, bytes, now_ns) : nullptr;
}

bool BufferWaits::TryGive(PendingOperation* operation, int64_t now_ns) {
  return IsNext(operation->shard->number) && Give(operation, now_ns);
}

// The last quarter is for shards that hold nothing, and stays in one piece
// however the ranges of a stuck shard are scattered.
uint64_t BufferWaits::LimitOf(const BufferShare& share) const {
  const uint64_t capacity = buffer_.capacity_bytes();
  if (shares_.size() == 1 || share.held_bytes == 0) return capacity;
  return share.held_bytes < capacity / 2 ? capacity - capacity / 4 : 0;
}

BufferRange* BufferWaits::Take(uint16_t shard, uint64_t bytes, int64_t now_ns) {
  BufferShare* const share = &shares_[shard];
  BufferRange* const range = buffer_.Allocate(bytes);
  if (range == nullptr) return nullptr;
  if (range->offset + range->length_bytes > LimitOf(*share)) {
    buffer_.Release(range);
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): one reference
    return nullptr;
  }
  range->share = share;
  if (share->held_bytes == 0) share->moved_ns = now_ns;
  share->held_bytes += range->length_bytes;
  return range;
}

void BufferWaits::Release(BufferRange* range, int64_t now_ns) {
  if (range->references == 1) {
    range->share->held_bytes -= range->length_bytes;
    range->share->moved_ns = now_ns;
  }
  buffer_.Release(range);
}

bool BufferWaits::Give(PendingOperation* operation, int64_t now_ns) {
  const std::string_view value = operation->value;
  operation->range =
      Take(operation->shard->number,
           operation->room_bytes != 0 ? operation->room_bytes : value.size(),
           now_ns);
  if (operation->range == nullptr) return false;
  // The space is for the reply. The names of a select stay in its request.
  if (operation->room_bytes != 0) return true;
  CopyBytes(value, reinterpret_cast<char*>(buffer_.Data(*operation->range)));
  operation->value = {};
  return true;
}

std::string_view BufferWaits::ValueOf(const PendingOperation& operation) const {
  if (operation.pieces != nullptr) return operation.pieces->copied;
  if (operation.range == nullptr) return operation.value;
  return {reinterpret_cast<const char*>(buffer_.Data(*operation.range)),
          operation.value_bytes};
}

void BufferWaits::Wait(PendingOperation* operation) {
  OperationQueue::Remove(operation);
  operation->stage = Stage::kBuffer;
  operation->buffer_turn = ++turns_;
  BufferShare* const share = &shares_[operation->shard->number];
  share->waiters.PushBack(operation);
  if (std::ranges::count(waiting_, share) == 0) {
    waiting_.push_back(share);
  }
  is_promised_ = true;
}

void BufferWaits::Serve(int64_t now_ns,
                        absl::FunctionRef<void(PendingOperation*)> end_wait) {
  const auto first_turn = [](const BufferShare* share) {
    const PendingOperation* const first = share->waiters.front();
    return first == nullptr ? UINT64_MAX : first->buffer_turn;
  };
  const auto may_free = [now_ns](const BufferShare& share) {
    return MayFreeSoon(share, now_ns);
  };
  is_promised_ = false;
  // Shards that are passed over move to the front, out of `open`.
  for (std::span open(waiting_); !open.empty() && !is_promised_;) {
    std::swap(open.front(), *std::ranges::min_element(open, {}, first_turn));
    const BufferShare* const share = open.front();
    PendingOperation* const operation = share->waiters.front();
    if (operation == nullptr) break;
    if (Give(operation, now_ns) || !buffer_.status().ok()) {
      end_wait(operation);
    } else {
      is_promised_ = share->held_bytes == 0
                         ? std::ranges::any_of(shares_, may_free)
                         : may_free(*share) && LimitOf(*share) > 0;
      open = open.subspan(1);
    }
  }
  std::erase_if(waiting_, [](const BufferShare* share) {
    return share->waiters.empty();
  });
}

void BufferWaits::Reclaim(PendingOperation* operation, int64_t now_ns) {
  if (operation->range == nullptr || operation->range->references > 1) return;
  if (operation->pieces != nullptr) {
    operation->value = ValueOf(*operation);
  } else if (operation->room_bytes == 0) {
    operation->Keep(std::string(operation->key), {}, ValueOf(*operation));
  }
  Release(std::exchange(operation->range, nullptr), now_ns);
}

}  // namespace whale::client
