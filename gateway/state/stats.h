// Counters of one thread of the gateway, for INFO and the coordinator's page.
//
// Thread-safety: one thread counts, and any thread may read. Only counting an
// error takes a lock.
#ifndef WHALE_GATEWAY_STATE_STATS_H_
#define WHALE_GATEWAY_STATE_STATS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace whale::gateway {

// Has one writer, so adding needs no atomic read-modify-write.
class Counter {
 public:
  void Add(uint64_t amount) {
    value_.store(value() + amount, std::memory_order_relaxed);
  }
  uint64_t value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_ = 0;
};

struct CommandStats {
  Counter calls;
  Counter time_ns;   // from the start to the reply; extrapolated from samples
  Counter rejected;  // errors before the command ran; not among `calls`
  Counter failed;    // errors of the command
};

// Counts by the command's name in lower case and the error's code. The name is
// empty if Redis has no such command, so the map stays small.
using ErrorCounts = std::map<std::pair<std::string, std::string>, uint64_t>;

class Stats {
 public:
  Stats();

  // `command` is as the client has sent it.
  void CountError(std::string_view command, std::string_view code);
  void AddErrorsTo(ErrorCounts* sum) const;

  // When the thread's loop last read its clock. Commands are timed by this,
  // which costs them no clock read.
  int64_t now_ns() const { return now_ns_.load(std::memory_order_relaxed); }
  void set_now_ns(int64_t ns) { now_ns_.store(ns, std::memory_order_relaxed); }

  std::vector<CommandStats> commands;  // by IndexOf
  Counter hits, misses;                // keys that reads have asked for
  Counter received_bytes, sent_bytes;

 private:
  std::atomic<int64_t> now_ns_ = 0;
  mutable std::mutex mutex_;
  ErrorCounts errors_;  // guarded by mutex_
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_STATS_H_
