// How many bytes a sender should have in flight: enough to keep its path busy,
// and so few that they do not queue.
//
// The sender times one position of its stream at a time. If `n` bytes were in
// flight and took `t`, the path carries `n / t`. The bound is that rate times
// the allowed time, which is a multiple of what a lone record takes.
//
// Thread-safety: none.
#ifndef WHALE_CHAIN_FLIGHT_BOUND_H_
#define WHALE_CHAIN_FLIGHT_BOUND_H_

#include <cstdint>

namespace whale::chain {

class FlightBound {
 public:
  // A queue of this length is not worth a bound. It also covers the scheduling
  // delays of a sender whose CPU is the limit.
  static constexpr int64_t kMinAllowedNs = 4'000'000;
  // Fewer bytes than this are no queue, however long they take.
  static constexpr uint64_t kMinQueueBytes = 32 << 10;
  static constexpr uint64_t kMaxBytes = uint64_t{1} << 40;

  struct Sample {
    uint64_t bytes = 0;  // that were in flight
    int64_t took_ns = 0;
    int64_t done_at_ns = 0;
  };

  struct Path {
    int gain = 2;  // the allowed time, in times of a lone record
    // A lone record's time varies by itself, as on a disk, so its mean counts.
    // Otherwise a longer time is probably that of somebody's queue.
    bool varies = false;
  };

  FlightBound(uint64_t first_bytes, Path path)
      : bytes_(first_bytes), path_(path) {}

  // The path has this many hops from now on, each as long as the first.
  void set_hops(int hops) { hops_ = hops; }

  bool IsDue(int64_t now_ns) const { return now_ns >= due_ns_; }
  // Times the stream up to `end`, instead of any earlier position. `is_lone`:
  // these bytes wait behind no others.
  void Time(uint64_t end, uint64_t in_flight_bytes, bool is_lone,
            int64_t now_ns);
  // The stream has arrived up to `position`. Returns true if that was timed.
  bool OnDone(uint64_t position, int64_t now_ns) {
    if (position < timed_end_) return false;
    TakeSample(now_ns);
    return true;
  }

  uint64_t bytes() const { return bytes_; }
  int64_t allowed_ns() const;
  // What a lone record takes, and when that was last measured. 0: never.
  int64_t lone_ns() const { return hop_ns_ * hops_; }
  int64_t lone_at_ns() const { return lone_at_ns_; }
  const Sample& last() const { return last_; }
  // Returns true if little is in flight and still takes long: the path may have
  // become slower.
  bool IsStale() const;

 private:
  void TakeSample(int64_t now_ns);
  void TakeLone(int64_t took_ns);
  void Adjust(int64_t took_ns);

  uint64_t bytes_;
  const Path path_;
  int hops_ = 1;
  int64_t hop_ns_ = 0;
  int64_t lone_at_ns_ = 0;
  int64_t lone_took_ns_ = 0;  // the newest, with its bytes' time on the link
  Sample last_;

  int64_t due_ns_ = 0;
  uint64_t timed_end_ = UINT64_MAX;
  uint64_t timed_bytes_ = 0;
  int64_t timed_since_ns_ = 0;
  bool timed_is_lone_ = false;
};

}  // namespace whale::chain

#endif  // WHALE_CHAIN_FLIGHT_BOUND_H_
