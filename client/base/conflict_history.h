// The conflicts that a client has lately lost, to tell its retries from first
// tries (proto/first_try.h).
//
// Programs write their own loops of read and conditional write, and do not say
// that they retry. So the next conditional write of a lost key counts as a
// retry, unless it is a quick try after a long pause. That needs no long hold:
// among the few edits for which the primary grants one, it wins by chance.
//
// A transaction that reads a busy key and writes other keys can only succeed
// while the writers of that key wait. It counts as starving once it has lost
// several times in quick succession, so that a short wait will do.
//
// Pure. Thread-safety: none.
#ifndef WHALE_CLIENT_BASE_CONFLICT_HISTORY_H_
#define WHALE_CLIENT_BASE_CONFLICT_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/container/flat_hash_map.h"

namespace whale::client {

// A gateway's core serves many programs, whose conflicts it must not confuse.
// The addresses of these, as Caller::name, tell it what a request is.
inline constexpr char kFirstTryCaller = 'f';
inline constexpr char kRetryCaller = 'r';
inline constexpr char kStarvingCaller = 's';

// A transaction is starving after so many losses in a row, if each further try
// has taken at most so long.
inline constexpr uint8_t kStarvingLosses = 3;
inline constexpr int64_t kMaxStarvingTryNs = 64'000'000;
// If it writes nothing, Transact first tries to read its keys at one moment.
inline constexpr uint8_t kStarvingLossesOfReader = 6;

class ConflictHistory {
 public:
  static constexpr size_t kMaxKeys = 1024;

  // If so, only OnLost need be called.
  bool empty() const { return losses_.empty(); }
  // `streak`: as TakeRetry has left it for the try that has lost.
  void OnLost(std::string_view key, int64_t now_ns, uint8_t streak);
  void OnRead(std::string_view key, int64_t now_ns);
  // For a request with a condition on the key. Returns true if it is a retry.
  // If it is a quick one, `*streak` rises to the number of its losses in a row.
  bool TakeRetry(std::string_view key, int64_t now_ns, uint8_t* streak);

 private:
  struct Loss {
    int64_t lost_ns = 0;
    uint8_t streak = 0;
    std::optional<int64_t> read_ns = std::nullopt;  // the first read since
  };

  void DropOld(int64_t now_ns);

  absl::flat_hash_map<uint64_t, Loss> losses_;  // by the key's hash
  int64_t drop_at_ns_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_CONFLICT_HISTORY_H_
