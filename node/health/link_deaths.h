// Judges a link whose connections die, although each redial succeeds.
//
// A handshake shows little: its packets are small, and on RDMA they travel over
// TCP. So these records outlast connections and epochs.
//
// Thread-safety: none; pure state machines.
#ifndef WHALE_NODE_HEALTH_LINK_DEATHS_H_
#define WHALE_NODE_HEALTH_LINK_DEATHS_H_

#include <cstdint>

namespace whale::node {

enum class LinkVerdict : uint8_t { kWorks, kSuspected, kFailed };

// Outgoing connections that replace each other, and complete no request.
class FutileRedials {
 public:
  void OnCompleted() { *this = {}; }
  void OnDied() { ++deaths_; }
  void Elapse(int64_t elapsed_ns) { futile_ns_ += elapsed_ns; }

  // Returns true if nothing has completed since a connection died.
  bool is_unproven() const { return deaths_ > 0; }
  // `is_doubted`: there is other evidence against the link. Without any, the
  // first replacement is given time, because an outage may just have ended.
  LinkVerdict Judge(int64_t lease_ns, bool is_doubted) const;

 private:
  int64_t deaths_ = 0;
  int64_t futile_ns_ = 0;
};

// Incoming connections that die in quick succession, even if they work in
// between. The accepting end counts, because only it knows which connections
// it has revoked on purpose.
class DeathSeries {
 public:
  void OnDied(int64_t now_ns, int64_t lease_ns);
  LinkVerdict Judge(int64_t now_ns, int64_t lease_ns) const;

 private:
  int64_t first_ns_ = 0;
  int64_t last_ns_ = 0;
  int64_t ends_ns_ = 0;  // unless another one dies
};

}  // namespace whale::node

#endif  // WHALE_NODE_HEALTH_LINK_DEATHS_H_
