// Notices that more clients ask for a key than it can serve.
//
// In such a queue every command waits for nearly the whole timeout. Clients
// with a shorter one have left by then and asked again, so all work is wasted.
// The way out is a short queue (deadlines.h). But a burst, a stalled shard or a
// fixed number of patient clients must keep their long one. So a key is
// overloaded only if, for a quarter of the timeout, its queue moves and still
// grows, to more than it serves in a timeout.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_EXEC_OVERLOAD_H_
#define WHALE_GATEWAY_EXEC_OVERLOAD_H_

#include <cstdint>

namespace whale::gateway {

class KeyOverload {
 public:
  // Until so many clients wait, a sweep changes nothing here.
  static constexpr int64_t kMinClients = 256;

  struct Sweep {
    int64_t now_ns = 0;
    int64_t clients = 0;  // that wait
    int64_t served = 0;   // calls, ever
    int64_t failed = 0;   // calls that sweeps have failed, ever
  };
  // Returns true while the key is overloaded.
  bool OnSweep(const Sweep& sweep, int64_t timeout_ns);

 private:
  Sweep first_;  // of the period that is being judged
  Sweep last_;   // that has found kMinClients
  int64_t stalled_ns_ = 0;
  int64_t overloaded_until_ns_ = 0;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_OVERLOAD_H_
