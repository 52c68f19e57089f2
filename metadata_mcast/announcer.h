// A backup's side of delivery for one shard in one epoch: finds out, without
// being told, which records the primary has delivered.
//
// It reads the newest whole delivery cell and walks the log up to where the
// cell says: at each LSN either the next entry of the ring is the metadata of
// that very record, or the record itself is there and valid. These records
// are announced: contiguous, in LSN order, each once (protocol, section 4).
//
// Thread-safety: none; the memory it reads is written by the primary meanwhile.
// Allocates nothing after construction. Failure: a record that is not there yet
// is tried again with the next call; when that goes on it is damage, reported,
// never guessed.
#ifndef WHALE_METADATA_MCAST_ANNOUNCER_H_
#define WHALE_METADATA_MCAST_ANNOUNCER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "common/hash.h"
#include "common/ids.h"
#include "logstore/history.h"
#include "logstore/log.h"
#include "logstore/metadata_record.h"
#include "logstore/plain_puts.h"
#include "replica/backup_log.h"
#include "replica/cells.h"

namespace whale::metadata_mcast {

struct AnnouncerConfig {
  Epoch epoch;
  Lsn start;      // the first LSN that this epoch's primary delivers
  Lsn committed;  // known to be committed when the epoch begins
  const std::byte* delivery_cells = nullptr;  // kDeliveryCells
  // If not null, the cells in the pool, while those above are volatile. A
  // delivery then has one of the two, and each kind has a sequence of its own.
  const std::byte* claims = nullptr;
  const std::byte* ring = nullptr;
  uint32_t ring_slots = 0;  // power of two
  // So many calls in a row may find the same record not whole.
  uint32_t tries_before_damage = 64;
};

// One announced record.
struct Announced {
  Lsn lsn;
  logstore::RecordHeader header;
  uint64_t hash = 0;      // of the key; 0 if the record has none
  bool by_value = false;  // whole in the log; else the value is still to come
};

class Announcer {
 public:
  explicit Announcer(const AnnouncerConfig& config);

  // Announces what has been delivered, at most `most` records, and none once
  // those by value had `most_bytes` of values: calls `visit(const Announced&)`
  // for each; returns how many. At once if there is nothing new.
  template <typename Visitor>
  size_t Announce(const logstore::Log& log, const logstore::History& history,
                  Visitor&& visit,
                  size_t most = std::numeric_limits<size_t>::max(),
                  uint64_t most_bytes = std::numeric_limits<uint64_t>::max());

  // The predecessor has written all records of `range` (protocol, section 5).
  // They count as delivered once all before them is; call it again until then.
  void OnRelayed(replica::LsnRange range);
  // The newest relayed range, as far as it is delivered here.
  replica::LsnRange relayed() const { return relayed_; }
  // Returns true if the primary has begun to write a cell that was not read.
  bool HasNewCell() const;

  // Exclusive, contiguous; implicit pads are passed over.
  Lsn announced() const { return announced_; }
  // The largest commit watermark told by the primary. Never moves back. It may
  // be above announced() while damage, or too few calls of Announce, keep that
  // behind.
  Lsn known_committed() const { return known_committed_; }
  // The largest limit of the floors that the primary has told.
  Lsn known_limit() const { return known_limit_; }
  bool reads_claims() const { return config_.claims != nullptr; }
  // The cells that were written, up to the newest that were read.
  uint64_t deliveries() const { return cell_sequence_ + claim_sequence_; }
  // Ring entries read so far.
  uint64_t ring_read() const { return ring_read_; }
  // The entry read last. REQUIRES: ring_read() > 0.
  const std::byte* last_ring_entry() const { return RingEntry(ring_read_ - 1); }
  // Ring entries that the primary may write over, told to it as progress: those
  // of records below `durable`, the backup's durable watermark. Until a value
  // is here, its ring entry is all that a restart leaves of the record. Never
  // moves back.
  uint64_t ReleaseRing(Lsn durable);
  // The newest cell was seen to claim more than has been announced.
  bool behind() const { return announced_ < delivered_; }
  // Returns true if the recent deliveries had several records each.
  bool batched() const { return batched_; }

  // Where something delivered stays unreadable: the LSN.
  std::optional<Lsn> damage() const { return damage_; }
  uint64_t failed_tries() const { return failed_tries_; }  // in all

 private:
  enum class Found : uint8_t { kRecord, kNotWhole };

  // Takes over the newest cell. Cheap if there is none newer than the last.
  void ReadCell();
  void TakeNewest(const std::byte* slots, uint64_t* sequence);
  bool HasNewClaim() const;
  void JudgeBatches();
  // The record at announced_.
  Found FindNext(const logstore::Log& log, const logstore::History& history,
                 Announced& out);
  // The short path of FindNext. Returns false, and has done nothing, unless the
  // record is among `puts`.
  bool FindPlainPut(const logstore::Log& log, const logstore::PlainPuts& puts,
                    Announced& out);
  Found FindInRing(const logstore::Log& log, Announced& out);
  Found FindInLog(const logstore::Log& log, const logstore::History& history,
                  Announced& out);
  const std::byte* RingEntry(uint64_t position) const {
    return config_.ring + (position & (config_.ring_slots - 1)) *
                              sizeof(logstore::MetadataRecord);
  }
  // Reads the ring's next entry unless that was done; false if it is torn or
  // stale.
  bool LoadRingEntry(const logstore::History& history);
  void CountFailure();

  const AnnouncerConfig config_;
  Lsn announced_;
  Lsn delivered_;  // by the newest cell
  Lsn known_committed_;
  Lsn known_limit_;
  replica::LsnRange relayed_;
  uint64_t cell_sequence_ = 0;
  uint64_t claim_sequence_ = 0;
  uint64_t ring_end_ = 0;  // by the newest cell
  uint64_t ring_read_ = 0;
  uint64_t ring_released_ = 0;
  std::vector<Lsn> ring_lsns_;  // of entries read, by slot
  std::optional<logstore::MetadataRecord> ring_next_;  // entry ring_read_
  uint32_t failures_in_a_row_ = 0;
  uint64_t failed_tries_ = 0;
  std::optional<Lsn> damage_;
  bool batched_ = false;
  uint64_t judged_sequence_ = 0;   // of the cell at which batched_ was set
  uint64_t unjudged_records_ = 0;  // announced since then
};

[[gnu::always_inline]] inline bool Announcer::FindPlainPut(
    const logstore::Log& log, const logstore::PlainPuts& puts, Announced& out) {
  if (ring_read_ < ring_end_) return false;
  const char* const key = puts.Read(announced_, &out.header);
  if (key == nullptr) return false;
  out.lsn = announced_;
  out.hash = HashKey({key, out.header.key_bytes});
  out.by_value = true;
  announced_ = std::min(log.After(announced_, logstore::OwnBytes(out.header)),
                        delivered_);
  return true;
}

template <typename Visitor>
size_t Announcer::Announce(const logstore::Log& log,
                           const logstore::History& history, Visitor&& visit,
                           size_t most, uint64_t most_bytes) {
  ReadCell();
  size_t count = 0;
  uint64_t bytes = 0;
  Announced record;
  const logstore::PlainPuts puts(log, history, announced_, delivered_);
  while (count < most && bytes < most_bytes && announced_ < delivered_ &&
         (FindPlainPut(log, puts, record) ||
          FindNext(log, history, record) == Found::kRecord)) {
    visit(static_cast<const Announced&>(record));
    ++count;
    if (record.header.type == logstore::RecordType::kBatch) [[unlikely]] {
      bytes += logstore::RecordBytes(record.header);
    }
    if (record.by_value) bytes += record.header.value_bytes;
  }
  unjudged_records_ += count;
  if (count == most || bytes >= most_bytes) return count;
  if (announced_ < delivered_) {
    if (count > 0) failures_in_a_row_ = 0;
    CountFailure();
  } else {
    failures_in_a_row_ = 0;
    JudgeBatches();
  }
  return count;
}

}  // namespace whale::metadata_mcast

#endif  // WHALE_METADATA_MCAST_ANNOUNCER_H_
