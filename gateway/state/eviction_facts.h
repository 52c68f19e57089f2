// What INFO and CONFIG GET say about the cluster's eviction.
//
// Thread-safety: the fields from any thread; OnServerCount from one.
#ifndef WHALE_GATEWAY_STATE_EVICTION_FACTS_H_
#define WHALE_GATEWAY_STATE_EVICTION_FACTS_H_

#include <atomic>
#include <cstdint>
#include <map>

namespace whale::gateway {

class EvictionFacts {
 public:
  // "lrm": the least recently modified keys go, whether they are read or not.
  const char* policy() const { return evicts ? "allkeys-lrm" : "noeviction"; }

  // A server counts from 0 after a restart, but the sum must not fall.
  void OnServerCount(uint32_t server, uint64_t incarnation, uint64_t count) {
    Count& last = counts_[server];
    if (last.incarnation != incarnation) last = {.incarnation = incarnation};
    if (count <= last.keys) return;
    evicted_keys += count - last.keys;
    last.keys = count;
  }

  std::atomic<bool> evicts = false;  // some shard does
  std::atomic<uint64_t> evicted_keys = 0;
  std::atomic<uint64_t> capacity_bytes = 0;  // as last counted; 0: never

 private:
  struct Count {
    uint64_t incarnation = 0;
    uint64_t keys = 0;
  };
  std::map<uint32_t, Count> counts_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_EVICTION_FACTS_H_
