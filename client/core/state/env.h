// What every part of the core may use: options, fabric, time and random
// numbers.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_STATE_ENV_H_
#define WHALE_CLIENT_CORE_STATE_ENV_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "client/base/call.h"
#include "common/clock.h"
#include "common/prng.h"
#include "fabric/fabric.h"
#include "proto/long_messages.h"
#include "proto/wire.h"

namespace whale::client {

class Env {
 public:
  Env(CoreOptions options, fabric::Fabric* fabric, Clock* clock)
      : options_(std::move(options)), fabric_(fabric), clock_(clock) {}

  const CoreOptions& options() const { return options_; }
  fabric::Fabric& fabric() const { return *fabric_; }
  bool has_costly_packets() const { return has_costly_packets_; }
  bool reads_at_home() const { return reads_at_home_; }
  // Whether the value travels in the request itself.
  bool FitsInline(size_t key_bytes, size_t value_bytes) const {
    return value_bytes <= options_.inline_value_max_bytes &&
           sizeof(wire::Request) + key_bytes + value_bytes <=
               fabric::kMaxMessageBytes;
  }

  // A READ of the value would cost two more packets.
  bool MayBeLongPut(size_t value_bytes) const {
    return has_costly_packets_ && value_bytes <= wire::kMaxLongValueBytes;
  }

  // When this step began. A blocking client does not step between its calls, so
  // a new call needs NowNs.
  int64_t now_ns() const { return now_ns_; }
  void set_now_ns(int64_t now_ns) { now_ns_ = now_ns; }
  void ReadClock() { now_ns_ = NowNs(); }
  int64_t NowNs() const { return clock_->NowNs(); }

  uint64_t Random() { return prng_.Next(); }
  // Unlike those of Random, these differ between copies of the client.
  uint64_t FreshBits() const {
    return options_.fresh_bits != nullptr ? options_.fresh_bits()
                                          : seeded_bits_.Next();
  }
  // base, doubled with every failure, and between half and one and a half of
  // it.
  int64_t Jittered(int64_t base_ns, int64_t most_ns, uint32_t failures) {
    const int64_t pause =
        std::min(most_ns, base_ns << std::min<uint32_t>(failures, 20));
    return pause / 2 + static_cast<int64_t>(prng_.Below(pause));
  }

 private:
  const CoreOptions options_;
  fabric::Fabric* const fabric_;
  Clock* const clock_;
  const bool has_costly_packets_ = fabric_->has_costly_packets();
  const bool reads_at_home_ = has_costly_packets_ && !options_.primary_reads;
  int64_t now_ns_ = clock_->NowNs();
  Prng prng_{options_.seed};
  mutable Prng seeded_bits_{~options_.seed};
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_ENV_H_
