// Finds out what a primary's writes wait for, and which member holds them up.
#ifndef WHALE_NODE_PRIMARY_PRIMARY_WAITS_H_
#define WHALE_NODE_PRIMARY_PRIMARY_WAITS_H_

#include <span>

#include "node/base/wait.h"
#include "node/primary/backup_channel.h"
#include "node/primary/primary_writes.h"

namespace whale::node {

// Fills all but ShardWaits::read.
ShardWaits WaitsOfWrites(const ShardParts& parts, const PrimaryWrites& writes,
                         std::span<const BackupChannel> backups,
                         bool waits_for_own_disk, bool relays,
                         ServerId pacing_learner);

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_PRIMARY_WAITS_H_
