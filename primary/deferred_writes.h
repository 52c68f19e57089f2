// Writes that wait: for the window, for a segment, for a free slot. Copies,
// because the receive buffer they came in is gone by then. A value that has a
// buffer of its own waits there.
//
// Bounded; past the bound the client is told kResourceExhausted. Kept in order,
// and while anything waits, later writes of the shard wait behind it.
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_DEFERRED_WRITES_H_
#define WHALE_PRIMARY_DEFERRED_WRITES_H_

#include <cstddef>
#include <deque>
#include <string>

#include "primary/write.h"

namespace whale::primary {

// A write that outlives its message.
class OwnedWrite {
 public:
  explicit OwnedWrite(const Write& write) : write_(write), key_(write.key) {
    write_.key = key_;
    if (write.value_owner != nullptr) {
      value_owner_ = *write.value_owner;
      write_.value_owner = &value_owner_;
      char* const buffer = reinterpret_cast<char*>(value_owner_.get());
      if (write.expected.empty() && write.value.data() != buffer) {
        write_.value = {buffer, write.value.copy(buffer, write.value.size())};
      }
      return;
    }
    value_ = write.value;
    write_.value = value_;
    expected_ = write.expected;
    write_.expected = expected_;
  }
  OwnedWrite(const OwnedWrite&) = delete;
  OwnedWrite& operator=(const OwnedWrite&) = delete;

  const Write& write() const { return write_; }

 private:
  Write write_;
  std::string key_;
  std::string value_, expected_;
  ValueOwner value_owner_;  // or this
};

class DeferredWrites {
 public:
  explicit DeferredWrites(size_t max_writes) : max_writes_(max_writes) {}

  bool empty() const { return queue_.empty(); }
  size_t size() const { return queue_.size(); }

  // False: full.
  bool Push(const Write& write) {
    if (queue_.size() >= max_writes_) return false;
    queue_.emplace_back(write);
    return true;
  }
  // Valid until Pop.
  const Write& front() const { return queue_.front().write(); }
  void Pop() { queue_.pop_front(); }

 private:
  const size_t max_writes_;
  std::deque<OwnedWrite> queue_;  // never moves its elements
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_DEFERRED_WRITES_H_
