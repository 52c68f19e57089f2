// The number of keys that the status shows for a replica.
#ifndef WHALE_DAEMON_STATUS_LIVE_KEYS_H_
#define WHALE_DAEMON_STATUS_LIVE_KEYS_H_

#include <algorithm>
#include <cstdint>

#include "proto/control.pb.h"

namespace whale::daemon {

// The index also has deleted keys until the log is cleaned, and Whale's own,
// such as the pages of volumes. The keys of all Redis databases count.
inline uint64_t LiveKeysOf(const proto::ShardReport& report) {
  const uint64_t others = report.deleted_keys() + report.reserved_keys();
  return report.records() - std::min(report.records(), others) +
         report.database_keys();
}

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_STATUS_LIVE_KEYS_H_
