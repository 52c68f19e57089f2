// The ticket that a client holds, and when it asks for the next one.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_STATE_HELD_TICKET_H_
#define WHALE_CLIENT_CORE_STATE_HELD_TICKET_H_

#include <cstdint>

#include "tickets/ticket.h"

namespace whale::client {

class HeldTicket {
 public:
  bool exists() const { return pass_.ticket.holder != 0; }
  const tickets::Pass& pass() const { return pass_; }

  void Replace(const tickets::Pass& pass, int64_t renew_after_ns,
               int64_t now_ns) {
    pass_ = pass;
    renew_after_ns_ = renew_after_ns;
    renew_at_ns_ = now_ns + renew_after_ns;
  }

  void WantAnother() { is_wanted_ = true; }
  void WantNoOther() { is_wanted_ = false; }
  void PauseRequestsUntil(int64_t at_ns) { ask_at_ns_ = at_ns; }
  // A renewal does not wake an idle client.
  int64_t next_request_ns() const {
    return is_wanted_ ? ask_at_ns_ : INT64_MAX;
  }
  // Returns true if the coordinator is to be asked now.
  bool IsDue(int64_t now_ns) {
    if (now_ns >= renew_at_ns_) is_wanted_ = true;
    return now_ns >= next_request_ns();
  }

  // The program has made no call for so long that the ticket may have ended.
  bool HasMissedRenewal(int64_t now_ns) const {
    return !is_wanted_ && now_ns - renew_at_ns_ > renew_after_ns_;
  }

 private:
  tickets::Pass pass_;
  bool is_wanted_ = true;
  int64_t ask_at_ns_ = 0;
  int64_t renew_at_ns_ = INT64_MAX;
  int64_t renew_after_ns_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_HELD_TICKET_H_
