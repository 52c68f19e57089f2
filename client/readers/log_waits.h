// Counts the reads of logs that a client lets wait at servers.
//
// Each holds one of its connection's credits for up to a second. Without a
// limit, many watches would hold up all other calls.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_LOG_WAITS_H_
#define WHALE_CLIENT_READERS_LOG_WAITS_H_

#include <cstddef>

namespace whale::client {

class LogWaits {
 public:
  // Returns false if the read must not wait. Else call End after its reply.
  bool Begin() {
    if (count_ >= kMax) return false;
    ++count_;
    return true;
  }
  void End() { --count_; }
  size_t count() const { return count_; }

 private:
  static constexpr size_t kMax = 128;  // servers grant 256 credits

  size_t count_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_LOG_WAITS_H_
