// The writes of one connection that nobody waits for, and that its server may
// still carry out. A small write passes a large one at the server, so a later
// write of the same key must not be sent yet.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_CORE_STATE_ABANDONED_WRITES_H_
#define WHALE_CLIENT_CORE_STATE_ABANDONED_WRITES_H_

#include <algorithm>
#include <cstdint>
#include <map>

namespace whale::client {

class AbandonedWrites {
 public:
  struct Write {
    uint16_t shard = 0;
    uint64_t epoch = 0;
    uint64_t session = 0;
    uint64_t number = 0;
    uint64_t tag = 0;  // of the request
  };

  bool empty() const { return by_key_.empty(); }
  void Add(uint64_t key_hash, const Write& write) {
    by_key_.emplace(key_hash, write);
  }
  // Returns true if the request was one of them.
  bool OnReply(uint64_t tag) {
    return std::erase_if(by_key_, [tag](const auto& entry) {
             return entry.second.tag == tag;
           }) > 0;
  }

  // A new epoch fences the requests of earlier ones. A retry does not wait for
  // itself.
  bool Holds(uint64_t key_hash, const Write& next) const {
    const auto [begin, end] = by_key_.equal_range(key_hash);
    return std::any_of(begin, end, [&next](const auto& entry) {
      const Write& old = entry.second;
      return old.shard == next.shard && old.epoch == next.epoch &&
             (old.session != next.session || old.number != next.number);
    });
  }

 private:
  std::multimap<uint64_t, Write> by_key_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_ABANDONED_WRITES_H_
