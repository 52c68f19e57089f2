// Writes that wait for their turn: each client gets the same share of bytes.
//
// A client's fetched values and those in its messages count as two clients, so
// small writes pass large ones. Each of the two keeps its order, and so does a
// write with its retry on the same connection.
//
// A write that rewrites a large value counts with that value's bytes, and among
// the fetched ones. So do later writes of its key, which must not pass it.
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_FAIR_WRITES_H_
#define WHALE_PRIMARY_FAIR_WRITES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>
#include <utility>

#include "fabric/fabric.h"
#include "logstore/record.h"
#include "primary/deferred_writes.h"
#include "primary/scan_budget.h"
#include "primary/write.h"

namespace whale::primary {

// About what the write adds to the log, besides the value that it rewrites.
inline uint64_t BytesOf(const Write& write) {
  return sizeof(logstore::RecordHeader) + write.key.size() + write.value.size();
}

class FairWrites {
 public:
  bool empty() const { return queue_.empty(); }
  size_t size() const { return queue_.size(); }

  // `old_bytes`: of the value that it rewrites.
  void Push(const Write& write, uint64_t old_bytes = 0) {
    const bool is_rewrite =
        old_bytes > ScanBudget::kSmallBytes || rewrites_.contains(KeyOf(write));
    uint64_t& end = ends_[{write.connection.value,
                           is_rewrite || write.value_owner != nullptr}];
    // Its request may have come while the value was still small.
    if (is_rewrite) end = std::max(end, ends_[{write.connection.value, false}]);
    const uint64_t bytes = BytesOf(write) + old_bytes;
    end = std::max(end, served_) + bytes;
    if (is_rewrite) rewrites_[KeyOf(write)] = end;
    queue_.emplace(std::piecewise_construct, std::tuple(end),
                   std::tie(write, bytes));
  }

  // Valid until Pop.
  const Write& front() const { return queue_.begin()->second.first.write(); }
  uint64_t front_bytes() const { return queue_.begin()->second.second; }
  void Pop() {
    served_ = queue_.begin()->first;
    const auto last = rewrites_.find(KeyOf(front()));
    if (last != rewrites_.end() && last->second == served_)
      rewrites_.erase(last);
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
      return entry.second.first.write().connection == connection;
    });
    std::erase_if(rewrites_, [connection](const auto& entry) {
      return entry.first.first == connection.value;
    });
  }

 private:
  using ClientKey = std::pair<uint64_t, uint64_t>;
  static ClientKey KeyOf(const Write& write) {
    return {write.connection.value, write.hash};
  }

  // Writes and their bytes, by the bytes that each client has been served when
  // the write is.
  std::multimap<uint64_t, std::pair<OwnedWrite, uint64_t>> queue_;
  std::map<std::pair<uint64_t, bool>, uint64_t> ends_;  // of the last writes
  std::map<ClientKey, uint64_t> rewrites_;              // likewise
  uint64_t served_ = 0;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_FAIR_WRITES_H_
