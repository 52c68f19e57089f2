// Copies the missing end of a short log from another member while both are
// sealed (protocol, section 8, "Short logs").
//
// After a power loss, one disk may be the only one that has the end of the log.
// If the cut were stored then, the loss of that disk would leave no log that
// reaches the cut. So the coordinator first asks each short log to fetch its
// end. The bytes travel in messages, many at a time. A record enters the log
// only after its checksum has been verified.
//
// Thread-safety: none. Ownership: all that it is given outlives it. Durability:
// a record is written back before it counts as announced, so each report that
// shows the record waits for the disk. Failure: a source that is silent, or
// sends a corrupt record, is reported as failed. The log keeps what it has
// fetched.
#ifndef WHALE_NODE_SHARD_TAIL_FETCH_H_
#define WHALE_NODE_SHARD_TAIL_FETCH_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "common/ids.h"
#include "node/roles/shard_parts.h"
#include "proto/peer_messages.h"

namespace whale::node {

class TailFetch {
 public:
  explicit TailFetch(const ShardParts& parts) : parts_(parts) {}

  // Begins, continues or ends the fetch that the directive asks for.
  // REQUIRES: the replica is sealed.
  void Turn();
  int64_t NextDeadlineNs() const {
    return is_active() ? ask_again_ns_ : INT64_MAX;
  }
  // Takes kWantTail and kTail. REQUIRES: the replica is sealed.
  void OnMessage(ServerId from, std::span<const std::byte> message);
  // Ends the fetch, and forgets which sources have failed. Whatever is stored
  // afterwards reaches the disk after the fetched records.
  void Reset();

  const std::vector<uint32_t>& failed_sources() const {
    return failed_sources_;
  }

 private:
  bool is_active() const { return source_ != ServerId(); }
  Lsn log_end() const { return parts_.state->backup_log.announced(); }
  // The position of the next byte that is needed.
  Lsn received() const { return log_end() + buffer_.size(); }

  void AskUpTo(Lsn limit);
  void Reply(ServerId to, wire::TailPart part) const;
  void TakePart(Lsn begin, std::span<const std::byte> bytes);
  // Moves the complete records of `buffer_` into the log. Returns false if one
  // is corrupt, or if the pool has no free slot for it.
  bool AppendRecords();
  void OnProgress();
  void Fail();
  void End();

  const ShardParts parts_;
  ServerId source_;  // none: no fetch is under way
  Lsn end_;
  Lsn asked_;                      // requests have been sent up to here
  std::vector<std::byte> buffer_;  // the bytes from log_end() on
  int64_t progress_ns_ = 0;
  int64_t ask_again_ns_ = 0;
  bool is_probing_ = false;  // only one request is in flight
  std::vector<uint32_t> failed_sources_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_SHARD_TAIL_FETCH_H_
