// How far the log of a replica reaches, read against the stored history.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_COMPLETENESS_H_
#define WHALE_CONTROL_CORE_LOGS_COMPLETENESS_H_

#include <cstdint>

#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// The report of a member of the stored configuration that has ended its epoch
// as a receiver too.
struct SealedMember {
  uint32_t server = 0;
  const proto::ShardReport* report = nullptr;
  // Its process is not known to have run since the configuration was stored.
  bool restarted = false;
};

// The announced watermark of a replica, read against the stored history:
// records above the end of its own epoch are not of this log. No record lies
// below the first segment.
uint64_t AnnouncedInHistory(const proto::ShardReport& report,
                            const proto::StoredShard& stored,
                            uint64_t first_lsn);

// Below it, the replica has all records of the stored history, durably.
uint64_t WholeBelow(const proto::ShardReport& report,
                    const proto::StoredShard& stored, uint64_t first_lsn);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_COMPLETENESS_H_
