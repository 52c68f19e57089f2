// Effects of an event on the coordinator's core: the caller carries them out
// and tells the core how that went.
//
// Thread-safety: plain values.
#ifndef WHALE_CONTROL_CORE_STATE_EFFECTS_H_
#define WHALE_CONTROL_CORE_STATE_EFFECTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/ids.h"
#include "control/core/state/change_record.h"
#include "proto/control.pb.h"
#include "proto/directives.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// To this process and no other with the same id; may be lost.
struct SendDirective {
  ServerId server;
  Incarnation incarnation;
  proto::Directive directive;
};

// Compare-and-swap in the configuration store. Answered by OnStored or
// OnStoreFailed; at most one is under way.
struct StoreState {
  uint64_t expected_revision = 0;
  proto::StoredState state;
};

struct TicketIssued {
  uint64_t token = 0;  // of the request
  proto::TicketReply reply;
};

struct Effects {
  std::vector<ChangeRecord> changes;  // that are over
  std::vector<SendDirective> directives;
  std::optional<StoreState> store;
  std::vector<TicketIssued> tickets;
  std::vector<std::string> warnings;  // for the log
  // The core has resigned, and a coordinator of this release must not lead
  // again. Its process exits with this message.
  std::optional<std::string> exit_message;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_EFFECTS_H_
