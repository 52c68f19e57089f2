// What the pacer advises the commit path to do (primary/README.md).
//
// Every value is safe. The commit path clamps the advice to what the protocol
// allows, so bad advice can only make writes slow. The simulator checks that
// with random advice. The default sends everything at once, by the route of the
// policy.
#ifndef WHALE_PRIMARY_ADVICE_H_
#define WHALE_PRIMARY_ADVICE_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "logstore/pool_types.h"

namespace whale::primary {

struct Advice {
  struct Backup {
    // A batch ends with the record that brings it to so many bytes.
    uint64_t batch_bytes = UINT64_MAX;
    // The least size of the pieces in which a value travels along the chain.
    uint64_t piece_bytes = UINT64_MAX;
    // Relayed records wait until there are more of them.
    bool gathers_relayed = false;
    // Waiting for a batch costs more than sending another one beside it.
    bool is_far = false;
  };

  // The round ends with the record that brings it to so many bytes. With 0, all
  // records wait for a later round.
  uint64_t round_bytes = UINT64_MAX;
  // So many bytes of the next record are written, but not delivered.
  uint64_t ahead_bytes = 0;
  // So many backups get the round before the primary has persisted it.
  size_t early_backups = 0;
  // Like `batch_bytes`, for relayed records.
  uint64_t relayed_batch_bytes = UINT64_MAX;
  std::array<Backup, logstore::kMaxBackups> backups;

  // New records travel along the chain before they commit.
  bool relays = false;
  // New records of up to 4 KiB go by value, although the policy's limit is
  // lower.
  bool raises_limit = false;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_ADVICE_H_
