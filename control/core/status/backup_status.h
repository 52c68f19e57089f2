// The age of the last scheduled backup, for the status.
//
// One host makes the backups, and its coordinator may stand by. Its record then
// reaches the leader in the servers' probes.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_BACKUP_STATUS_H_
#define WHALE_CONTROL_CORE_STATUS_BACKUP_STATUS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "proto/control.pb.h"

namespace whale::control {

// The age at which the alert WhaleBackupOld fires.
inline constexpr int64_t kBackupOverdueS = 4 * 3600;

// Adds `backup` and its warning, unless no coordinator has a record. `own`: the
// leader's. `now_s`: since 1970. REQUIRES: the status has its control plane.
void AddBackupStatus(const std::optional<proto::BackupRecord>& own,
                     int64_t now_s, proto::ClusterStatus* status);

// Follows "last backup: ", such as "20 min ago" or "none scheduled".
std::string LastBackupText(const proto::BackupStatus& backup);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_BACKUP_STATUS_H_
