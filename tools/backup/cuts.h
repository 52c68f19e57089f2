// Tells whether a shard has cut its log below the end of a backup.
//
// A shard that continues from corrupt or old pools may not know that it has
// lost writes. Once its log has grown past the backup, the lost keys look like
// deleted ones, and only the starts of its epochs show the cut.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_BACKUP_CUTS_H_
#define WHALE_TOOLS_BACKUP_CUTS_H_

#include <cstdint>
#include <optional>

#include "proto/control.pb.h"
#include "tools/backup/files/manifest.h"

namespace whale::tools {

// Stores the shard's epoch in `copied`. REQUIRES: `status` is from after the
// copy. An epoch that began during the copy starts below its end without a
// loss.
void NoteEpoch(const proto::ClusterStatus& status, uint32_t shard,
               ShardBackup* copied);

// Returns true if `earlier` ends among versions that the status names as lost.
bool EndsInNamedLoss(const proto::ClusterStatus& status, uint32_t shard,
                     const ShardBackup& earlier);

// Returns the lowest LSN below the end of `earlier` at which an epoch has
// started that `earlier` does not know, unless a named loss explains that.
// REQUIRES: the map has the shard.
std::optional<uint64_t> UnnamedCutBelow(const proto::ClusterStatus& status,
                                        uint32_t shard,
                                        const ShardBackup& earlier);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BACKUP_CUTS_H_
