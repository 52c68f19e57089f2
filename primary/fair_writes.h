// Writes that wait for their turn: each client gets the same share of bytes.
//
// A client's fetched values and those in its messages count as two clients, so
// small writes pass large ones. Each of the two keeps its order, and so does a
// write with its retry on the same connection.
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_FAIR_WRITES_H_
#define WHALE_PRIMARY_FAIR_WRITES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "fabric/fabric.h"
#include "logstore/record.h"
#include "primary/deferred_writes.h"
#include "primary/write.h"

namespace whale::primary {

// About what the write adds to the log.
inline uint64_t BytesOf(const Write& write) {
  return sizeof(logstore::RecordHeader) + write.key.size() + write.value.size();
}

class FairWrites {
 public:
  bool empty() const { return queue_.empty(); }
  size_t size() const { return queue_.size(); }

  void Push(const Write& write) {
    uint64_t& end =
        ends_[{write.connection.value, write.value_owner != nullptr}];
    end = std::max(end, served_) + BytesOf(write);
    queue_.emplace(end, write);
  }

  // Valid until Pop.
  const Write& front() const { return queue_.begin()->second.write(); }
  void Pop() {
    served_ = queue_.begin()->first;
    queue_.erase(queue_.begin());
    if (queue_.empty()) ends_.clear();
  }

  void Drop(fabric::ConnectionId connection) {
    if (ends_.erase({connection.value, false}) +
            ends_.erase({connection.value, true}) ==
        0) {
      return;
    }
    std::erase_if(queue_, [connection](const auto& entry) {
      return entry.second.write().connection == connection;
    });
  }

 private:
  // By the bytes that each client has been served when the write is.
  std::multimap<uint64_t, OwnedWrite> queue_;
  std::map<std::pair<uint64_t, bool>, uint64_t> ends_;  // of the last writes
  uint64_t served_ = 0;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_FAIR_WRITES_H_
