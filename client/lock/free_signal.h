// Tells the waiter of a lock when the holder's key is deleted.
//
// It follows only the key's shard, by one read that waits at the server.
// Whatever would take more, such as a split or an error, signals too: the
// waiter then gets the key, and makes a new signal.
//
// Thread-safety: as the core. Ownership: make it by std::make_shared. It stops
// when it is dropped.
#ifndef WHALE_CLIENT_LOCK_FREE_SIGNAL_H_
#define WHALE_CLIENT_LOCK_FREE_SIGNAL_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "client/core.h"
#include "client/readers/shared_reads.h"

namespace whale::client {

class FreeSignal : public std::enable_shared_from_this<FreeSignal> {
 public:
  // `signal` runs at most once, inside Core::Step.
  FreeSignal(Core* core, SharedReads* reads, const std::string& key,
             absl::AnyInvocable<void()> signal);

  // `watermark`: of the get that has found the key.
  void ReadFrom(uint64_t watermark);

 private:
  uint32_t ShardOfKey() const;
  // Returns true if it has signaled.
  bool OnReply(uint64_t from, const OperationResult& result, int64_t sent_ns);

  Core* const core_;
  SharedReads* const reads_;
  const WatchFilter::Hold key_;
  const uint32_t shard_;
  absl::AnyInvocable<void()> signal_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_LOCK_FREE_SIGNAL_H_
