// Finds out what a primary's writes wait for, and which member holds them up.
//
// Thread-safety: none. Ownership: it is made for one question, and all that it
// is given outlives it.
#ifndef WHALE_NODE_PRIMARY_PRIMARY_WAITS_H_
#define WHALE_NODE_PRIMARY_PRIMARY_WAITS_H_

#include <span>

#include "common/ids.h"
#include "node/base/wait.h"
#include "node/primary/backup_channel.h"
#include "node/primary/primary_writes.h"
#include "node/roles/shard_parts.h"

namespace whale::node {

struct PrimaryWaits {
  // Fills all but ShardWaits::read.
  ShardWaits Find() const;

  const ShardParts& parts;
  std::span<const BackupChannel> backups;
  const PrimaryWrites& writes;
  bool waits_for_own_disk = false;
  bool relays = false;

 private:
  ServerId self() const { return parts.runtime->options.id; }
  Wait OfCommit() const;
  Wait OfDeferred() const;
  // These return the first such member in the chain.
  ServerId LeastReplicated() const;
  ServerId WithoutSegment() const;
  ServerId Fullest() const;
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_PRIMARY_WAITS_H_
