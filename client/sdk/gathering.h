// Decides whether a Poll that has some results waits a moment for the rest.
//
// Callers react to results with new requests. If each server's replies are
// returned by themselves, the new requests split among the servers again, and
// batches shrink to a few requests per packet. Results that are returned
// together keep their successors together.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_SDK_GATHERING_H_
#define WHALE_CLIENT_SDK_GATHERING_H_

#include <cstddef>
#include <cstdint>

namespace whale::client {

class Gathering {
 public:
  static constexpr int64_t kMaxWaitNs = 250'000;

  // `finished` operations have a result, and `pending` ones do not.
  bool IsComplete(size_t finished, size_t pending) const {
    return pending <= slow_ + kFew || finished >= kFullBatch;
  }

  // The results are returned now, because they are complete or the wait is
  // over.
  void OnReturn(size_t finished, size_t pending) {
    if (pending < slow_ || !IsComplete(finished, pending)) slow_ = pending;
  }

 private:
  // So many are not worth a wait.
  static constexpr size_t kFew = 2;
  // So many are worth a packet to each server.
  static constexpr size_t kFullBatch = 128;

  // So many operations have outlasted a wait, as watches do, and calls to a
  // shard without a primary. They cost no further one.
  size_t slow_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_GATHERING_H_
