// Keeps redials cheap for the NIC. Users of a fabric redial many times a
// second.
//
// A dial that nobody accepts leaves its queue pair unused, so the next dial
// takes it. That is safe, because a called end sends nothing before the caller
// does. A dial that fails later has used queue pairs up. After several of
// those, dials to that address fail at once for a growing time.
//
// Thread-safety: none. Ownership: spares are dropped before their Adapter.
#ifndef WHALE_FABRIC_VERBS_REDIALS_H_
#define WHALE_FABRIC_VERBS_REDIALS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "fabric/verbs/equipment.h"

namespace whale::fabric::verbs {

class Redials {
 public:
  // REQUIRES: its queue pair is in the state INIT. There are never more
  // spares than there were dials at one time.
  void KeepSpare(Equipment spare, int64_t now_ns);
  // The result is empty if there is none.
  Equipment TakeSpare();
  void DropSpares() { spares_.clear(); }

  void OnCostlyFailure(const std::string& address, const absl::Status& why,
                       int64_t now_ns);
  void OnConnected(const std::string& address) { pauses_.erase(address); }
  // Returns the last failure while dials to `address` are paused.
  absl::Status CheckPause(const std::string& address, int64_t now_ns) const;

  // Forgets the spares and failures that nobody has asked for lately.
  void Expire(int64_t now_ns);

 private:
  struct Spare {
    Equipment equipment;
    int64_t since_ns = 0;
  };
  struct Pause {
    int failures = 0;
    int64_t until_ns = 0;
    absl::Status why;
  };

  std::deque<Spare> spares_;  // the oldest first
  std::map<std::string, Pause> pauses_;
};

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_REDIALS_H_
