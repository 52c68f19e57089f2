// One server process, as the coordinator knows it.
#ifndef WHALE_CONTROL_CORE_VIEW_SERVER_STATE_H_
#define WHALE_CONTROL_CORE_VIEW_SERVER_STATE_H_

#include <cstdint>
#include <map>

#include "proto/control.pb.h"

namespace whale::control {

// One server id and the process that holds it now, or held it last.
struct ServerState {
  proto::ServerReport report;  // the newest
  bool attached = false;       // its stream is open
  int64_t heard_ns = 0;        // of the newest report
  int64_t away_since_ns = 0;   // if not attached
  int64_t returned_ns = 0;  // when it came, or was last heard after an absence
  int64_t stopping_since_ns = 0;  // if the report says `stopping`
  // When its data threads were last seen to have made a turn.
  uint64_t progress = 0;
  int64_t progress_ns = 0;
  // Another process that claims the same id while this one seems to live.
  uint64_t rival = 0;
  proto::ServerReport rival_report;  // its newest
  // The last rival that was refused, and when. Server id 0: there was none.
  proto::RefusedRival refused;
  int64_t refused_ns = 0;

  uint32_t id() const { return report.server_id(); }
  uint64_t incarnation() const { return report.incarnation(); }
};

using ServerStates = std::map<uint32_t, ServerState>;  // by id

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_SERVER_STATE_H_
