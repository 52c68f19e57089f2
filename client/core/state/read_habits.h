// Decides whether a client's next linearizable get is worth sending to its home
// replica instead of the primary.
//
// Gets at one server share packets and keep one connection warm. But a backup
// must ask the primary about a key that was just written, and a client that
// writes often keeps all its connections busy anyway.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_CORE_STATE_READ_HABITS_H_
#define WHALE_CLIENT_CORE_STATE_READ_HABITS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace whale::client {

class ReadHabits {
 public:
  void OnWrite(uint64_t key_hash) {
    last_written_hash_ = key_hash;
    Add(kWritePull);
  }
  // A backup has had to ask the primary.
  void OnLateReply() { Add(kLatePull); }
  // Those of a bundle, besides the one that OnGet counts.
  void OnFurtherGets(uint32_t count) { pull_ -= std::min(pull_, count); }
  void OnValue(size_t bytes) { mean_bytes_ = (7 * mean_bytes_ + bytes) / 8; }
  size_t mean_bytes() const { return mean_bytes_; }

  // Counts a get, and returns true if it should go home. `in_flight`: all
  // operations of the client.
  bool OnGet(uint64_t key_hash, size_t in_flight) {
    if (pull_ > 0) --pull_;
    return pull_ < kHomeBelow && key_hash != last_written_hash_ &&
           in_flight * (mean_bytes_ + kOverheadBytes) <= kMaxBytesAtHome;
  }

 private:
  // Each get takes 1 from the pull towards the primaries. So they win if a
  // quarter of all operations are writes, or an eighth of the gets are late.
  static constexpr uint32_t kWritePull = 3;
  static constexpr uint32_t kLatePull = 8;
  static constexpr uint32_t kHomeBelow = 16;
  static constexpr uint32_t kMaxPull = 64;
  // So much fills packets to every server, and may need all their links.
  static constexpr size_t kMaxBytesAtHome = 128 * 1024;
  static constexpr size_t kOverheadBytes = 128;

  void Add(uint32_t pull) { pull_ = std::min(pull_ + pull, kMaxPull); }

  uint32_t pull_ = kMaxPull;  // a few gets are not worth another connection
  uint64_t last_written_hash_ = 0;
  size_t mean_bytes_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_READ_HABITS_H_
