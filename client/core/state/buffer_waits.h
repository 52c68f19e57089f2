// Decides who gets space in the client's buffer.
//
// Waiters are served in their order, so small values do not starve a large one.
// A shard that does not reply keeps what it holds, so each has a limited share,
// and nobody waits for space that only such shards could free.
//
// Thread-safety: none. Ownership: the buffer outlives it.
// OperationQueue::Remove ends an operation's wait.
#ifndef WHALE_CLIENT_CORE_STATE_BUFFER_WAITS_H_
#define WHALE_CLIENT_CORE_STATE_BUFFER_WAITS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/core/state/buffers.h"
#include "client/core/state/operation.h"

namespace whale::client {

// What one shard holds and wants.
struct BufferShare {
  uint64_t held_bytes = 0;
  int64_t moved_ns = 0;  // when it last freed a range, or took its first
  OperationQueue waiters;
};

class BufferWaits {
 public:
  explicit BufferWaits(ClientBuffer* buffer) : buffer_(*buffer) {}

  void SetShards(size_t count);

  // Returns null if the shard has no space now, or would pass a waiter.
  BufferRange* TryTake(uint16_t shard, uint64_t bytes, int64_t now_ns);
  // Likewise moves the value into the buffer, or takes `room_bytes` for the
  // reply.
  bool TryGive(PendingOperation* operation, int64_t now_ns);
  void Release(BufferRange* range, int64_t now_ns);
  // Moves the value back to the heap, unless a server may be reading it.
  void Reclaim(PendingOperation* operation, int64_t now_ns);
  // The client's copy of the value, wherever it is.
  std::string_view ValueOf(const PendingOperation& operation) const;

  // Takes the operation out of its present queue.
  void Wait(PendingOperation* operation);
  bool may_have_waiters() const { return !waiting_.empty(); }
  // Gives space to those whose turn it is. `end_wait` must remove the operation
  // from its queue. It has no range if the buffer has failed.
  void Serve(int64_t now_ns,
             absl::FunctionRef<void(PendingOperation*)> end_wait);

 private:
  bool IsNext(uint16_t shard) const {
    return !is_promised_ && shares_[shard].waiters.empty();
  }
  // The shard's next range must end below this offset.
  uint64_t LimitOf(const BufferShare& share) const;
  BufferRange* Take(uint16_t shard, uint64_t bytes, int64_t now_ns);
  bool Give(PendingOperation* operation, int64_t now_ns);

  ClientBuffer& buffer_;
  std::deque<BufferShare> shares_;     // by shard
  std::vector<BufferShare*> waiting_;  // may have waiters
  uint64_t turns_ = 0;
  bool is_promised_ = false;  // what becomes free is for a waiter
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_BUFFER_WAITS_H_
