// Outgoing links of simulated servers that have a rate, and so a queue.
//
// A link sends one request after the other. Senders hold back long ones while
// its queue is full, as TCP does, so a short packet waits for a full queue at
// most. Nothing here draws random numbers.
//
// Thread-safety: none.
#ifndef WHALE_SIM_LINKS_LINK_QUEUES_H_
#define WHALE_SIM_LINKS_LINK_QUEUES_H_

#include <algorithm>
#include <cstdint>
#include <map>

namespace whale::sim {

struct LinkOptions {
  int64_t bytes_per_second = 0;  // of each server; 0: no limit
  int64_t queue_ns = 5'000'000;
  int64_t delay_ns = 0;  // one way between two servers, besides the usual
  int64_t route_period_ns = 0;  // as in node::ServerOptions

  bool has_rate() const { return bytes_per_second > 0; }
};

class LinkQueues {
 public:
  explicit LinkQueues(const LinkOptions& options) : options_(options) {}

  void SetRate(uint32_t server, int64_t bytes_per_second) {
    links_[server].bytes_per_second = bytes_per_second;
  }
  uint64_t sent_bytes(uint32_t server) { return links_[server].sent_bytes; }

  int64_t DelayNs(uint32_t from, uint32_t to) const {
    return from != to && IsServer(from) && IsServer(to) ? options_.delay_ns : 0;
  }

  // Returns when a packet that is ready at `ready_ns` has left the node.
  int64_t Transmit(uint32_t node, int64_t ready_ns, uint64_t payload_bytes) {
    if (!options_.has_rate() || !IsServer(node)) return ready_ns;
    Link& link = links_[node];
    const int64_t rate = link.bytes_per_second > 0 ? link.bytes_per_second
                                                   : options_.bytes_per_second;
    const uint64_t bytes = payload_bytes + kHeaderBytes;
    link.sent_bytes += bytes;
    link.free_ns = std::max(link.free_ns, ready_ns) +
                   static_cast<int64_t>(bytes) * 1'000'000'000 / rate;
    return payload_bytes > kShortBytes
               ? link.free_ns
               : std::min(link.free_ns, ready_ns + options_.queue_ns);
  }

 private:
  static constexpr uint64_t kHeaderBytes = 40;
  static constexpr uint64_t kShortBytes = 256;
  // Coordinators and clients have higher numbers.
  static bool IsServer(uint32_t node) { return node < 1000; }

  struct Link {
    int64_t bytes_per_second = 0;  // 0: as in the options
    int64_t free_ns = 0;
    uint64_t sent_bytes = 0;
  };

  const LinkOptions options_;
  std::map<uint32_t, Link> links_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_LINKS_LINK_QUEUES_H_
