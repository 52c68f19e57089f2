// Finds the bytes of a log that no record has written: the body of a pad, and
// the rest of a missing record. They are left from the segment's earlier use,
// so they may hold old values of any shard.
//
// Thread-safety: none. Ownership: the log outlives it.
#ifndef WHALE_NODE_PRIMARY_STALE_BYTES_H_
#define WHALE_NODE_PRIMARY_STALE_BYTES_H_

#include <cstdint>
#include <map>
#include <vector>

#include "common/ids.h"
#include "logstore/log.h"

namespace whale::node {

class StaleBytes {
 public:
  explicit StaleBytes(const logstore::Log* log) : log_(log) {}

  // Returns the first stale byte in [from, end), or `end` if there is none.
  // REQUIRES: the range is committed, not empty, and in one segment of the run.
  Lsn FirstIn(Lsn from, Lsn end);

 private:
  // Each header is read once, however many readers there are.
  struct Segment {
    Lsn next;                       // the first record that was not looked at
    std::vector<Lsn> holders = {};  // records that had stale bytes
  };

  const logstore::Log* const log_;
  std::map<uint64_t, Segment> segments_;  // by number
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_STALE_BYTES_H_
