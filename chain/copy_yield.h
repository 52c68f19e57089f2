// Makes copies yield to deliveries on their source's link, and keep a fifth of
// it (protocol, section 10, "Learners").
//
// Copies are one-sided READs, so only the reader can pace them. The source
// tells it how fast it sends while its deliveries queue. A queue may also be
// one for a CPU or a disk; then READs are fast, and the copy keeps its speed.
//
// Thread-safety: none.
#ifndef WHALE_CHAIN_COPY_YIELD_H_
#define WHALE_CHAIN_COPY_YIELD_H_

#include <cstdint>

namespace whale::chain {

// At a source: the rate of its deliveries and chain writes.
class SentRate {
 public:
  void OnQueue(int64_t now_ns) { queues_until_ns_ = now_ns + kQueueLastsNs; }
  // Returns true if the link carries a backlog of this server's shards.
  bool Queues(int64_t now_ns) const { return now_ns < queues_until_ns_; }
  // `sent_bytes`: all so far. Returns the bytes per second since an earlier
  // call; 0: not known yet.
  uint64_t Measure(uint64_t sent_bytes, int64_t now_ns);

 private:
  static constexpr int64_t kQueueLastsNs = 100'000'000;

  int64_t queues_until_ns_ = 0;
  uint64_t sent_bytes_ = 0;
  int64_t measured_at_ns_ = 0;
  uint64_t bytes_per_second_ = 0;
};

// At a reader: the pace of all its copies from one source.
class CopyYield {
 public:
  // The source's deliveries queue, at this rate.
  void OnTold(uint64_t bytes_per_second, int64_t now_ns);
  // A READ has completed. The pause is at most four times as long as it took.
  void OnRead(uint64_t bytes, int64_t posted_ns, int64_t now_ns);
  // When the next one may be posted.
  int64_t next_ns() const { return next_ns_; }

 private:
  double sent_per_ns_ = 0;
  int64_t told_until_ns_ = 0;
  int64_t next_ns_ = 0;
};

}  // namespace whale::chain

#endif  // WHALE_CHAIN_COPY_YIELD_H_
