// Who gets space in the client's buffer.
//
// Waiters are served in their order, so small values do not starve a large one.
// A shard that does not reply keeps what it holds, so each has a limited share,
// and nobody waits for space that only such shards could free.
#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "client/core_impl.h"

namespace whale::client {
namespace {

// A shard that frees nothing for so long may be stuck.
constexpr int64_t kBufferStallNs = 250'000'000;

bool MayFreeSoon(const Shard& shard, int64_t now_ns) {
  return shard.share.held_bytes > 0 &&
         now_ns - shard.share.moved_ns < kBufferStallNs;
}

}  // namespace

// The last quarter is for shards that hold nothing, and stays in one piece
// however the ranges of a stuck shard are scattered.
uint64_t Core::Impl::BufferLimitOf(const Shard& shard) const {
  const uint64_t capacity = buffer_.capacity_bytes();
  if (shards_.size() == 1 || shard.share.held_bytes == 0) return capacity;
  return shard.share.held_bytes < capacity / 2 ? capacity - capacity / 4 : 0;
}

BufferRange* Core::Impl::TakeRange(Shard* shard, uint64_t bytes) {
  BufferRange* const range = buffer_.Allocate(bytes);
  if (range == nullptr) return nullptr;
  if (range->offset + range->length_bytes > BufferLimitOf(*shard)) {
    buffer_.Release(range);
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): one reference
    return nullptr;
  }
  range->share = &shard->share;
  if (shard->share.held_bytes == 0) shard->share.moved_ns = now_ns_;
  shard->share.held_bytes += range->length_bytes;
  return range;
}

void Core::Impl::ReleaseRange(BufferRange* range) {
  if (range->references == 1) {
    range->share->held_bytes -= range->length_bytes;
    range->share->moved_ns = now_ns_;
  }
  buffer_.Release(range);
}

bool Core::Impl::GiveRange(PendingOperation* operation) {
  const std::string_view value = operation->value;
  operation->range = TakeRange(
      operation->shard, value.empty() ? operation->room_bytes : value.size());
  if (operation->range == nullptr) return false;
  CopyBytes(value, reinterpret_cast<char*>(buffer_.Data(*operation->range)));
  operation->value = {};
  return true;
}

std::string_view Core::Impl::ValueOf(const PendingOperation& operation) const {
  if (operation.pieces != nullptr) return operation.pieces->copied;
  if (operation.range == nullptr) return operation.value;
  return {reinterpret_cast<const char*>(buffer_.Data(*operation.range)),
          operation.value_bytes};
}

void Core::Impl::WaitForBuffer(PendingOperation* operation) {
  OperationQueue::Remove(operation);
  operation->stage = Stage::kBuffer;
  operation->buffer_turn = ++buffer_turns_;
  operation->shard->buffer_waiters.PushBack(operation);
  if (std::ranges::count(waiting_shards_, operation->shard) == 0) {
    waiting_shards_.push_back(operation->shard);
  }
  buffer_is_promised_ = true;
}

void Core::Impl::ServeBufferWaiters() {
  const auto first_turn = [](const Shard* shard) {
    const PendingOperation* const first = shard->buffer_waiters.front();
    return first == nullptr ? UINT64_MAX : first->buffer_turn;
  };
  const auto may_free = [this](const auto& shard) {
    return MayFreeSoon(*shard, now_ns_);
  };
  buffer_is_promised_ = false;
  // Shards that are passed over move to the front, out of `open`.
  for (std::span open(waiting_shards_);
       !open.empty() && !buffer_is_promised_;) {
    std::swap(open.front(), *std::ranges::min_element(open, {}, first_turn));
    const Shard* const shard = open.front();
    PendingOperation* const operation = shard->buffer_waiters.front();
    if (operation == nullptr) break;
    if (GiveRange(operation)) {
      Unplace(operation);
      Place(operation);
    } else if (!buffer_.status().ok()) {
      Finish(operation, buffer_.status());
    } else {
      buffer_is_promised_ = shard->share.held_bytes == 0
                                ? std::ranges::any_of(shards_, may_free)
                                : may_free(shard) && BufferLimitOf(*shard) > 0;
      open = open.subspan(1);
    }
  }
  std::erase_if(waiting_shards_, [](const Shard* shard) {
    return shard->buffer_waiters.empty();
  });
}

// Values that cannot be sent at present wait on the heap instead.
void Core::Impl::ReclaimBuffer() {
  for (PendingOperation* operation = deadlines_.front(); operation != nullptr;
       operation = deadlines_.Next(operation)) {
    const Link* const link = operation->link;
    if (operation->range == nullptr || operation->range->references > 1 ||
        (operation->stage == Stage::kLink &&
         link->state == Link::State::kReady)) {
      continue;
    }
    if (operation->pieces != nullptr) {
      operation->value = ValueOf(*operation);
    } else {
      operation->Keep(std::string(operation->key), {}, ValueOf(*operation));
    }
    ReleaseRange(std::exchange(operation->range, nullptr));
  }
}

}  // namespace whale::client
