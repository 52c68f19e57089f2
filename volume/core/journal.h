// The transactions of the writer, from their first write until they are folded.
//
// A transaction becomes one record or several. The journal knows the versions
// of the slots, so a record takes one compare-and-put, and many are in flight.
// A transaction is acknowledged when its records and all earlier ones are
// stored. No record is ever given up, because a later one may have landed.
//
// A record may borrow its data from the program's memory, until it is
// acknowledged. Then the journal fetches it back from its slot, for reads and
// for the fold.
//
//   folded ≤ foldable ≤ acknowledged ≤ committed < next record
//
// Thread-safety: none. Ownership: the access outlives it.
#ifndef WHALE_VOLUME_CORE_JOURNAL_H_
#define WHALE_VOLUME_CORE_JOURNAL_H_

#include <cstdint>
#include <deque>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "volume/core/access.h"
#include "volume/core/census.h"
#include "volume/core/extents.h"
#include "volume/core/folder.h"
#include "volume/core/head.h"
#include "volume/core/record.h"
#include "volume/core/spare_buffers.h"

namespace whale::volume {

class Journal {
 public:
  struct Counters {
    uint64_t committed_transactions = 0;
    uint64_t acknowledged_transactions = 0;
    uint64_t written_bytes = 0;
    uint64_t records = 0;  // that are stored
    uint64_t record_bytes = 0;
    uint64_t folds = 0;
  };

  // `head`, `slot_versions` and `unfolded`: as a takeover has left them.
  Journal(Access* access, const Head& head, std::vector<uint64_t> slot_versions,
          const std::vector<Slot>& unfolded = {});

  // kOutOfRange if the range ends after the volume.
  absl::Status CheckRange(uint64_t offset, uint64_t bytes) const;
  // Also kInvalidArgument if the open transaction has no space for the piece.
  absl::Status CheckWrite(const Piece& piece) const;
  // Writers must wait for a fold.
  bool is_full() const;
  // The same, but with a reserve for zeros, which end the fullness of a pool.
  bool is_full_for(const Piece& piece) const;

  // Adds to the open transaction, and calls `on_record` whenever that has
  // filled a record. REQUIRES: CheckWrite(piece) is OK. Data `in_place` stays
  // unchanged until the transaction is acknowledged.
  void Write(Piece piece, absl::FunctionRef<void()> on_record,
             bool in_place = false);
  // Returns the number of the transaction's last record.
  uint64_t Commit();
  // REQUIRES: `number` is at most committed().
  bool IsAcknowledged(uint64_t number) const;

  // What is not in the pages of [begin, end). Valid until the journal changes.
  // REQUIRES: can_read().
  Extents Unfolded(uint64_t begin, uint64_t end);

  // The changes that are not acknowledged. Valid until the journal changes.
  Extents Unacknowledged() const;
  // A full pool refuses a record, and so holds up zeros that would make space.
  bool has_blocked_zeros() const;
  // Of the pages, without the unfolded records. Its user starts it.
  Census& census() { return census_; }

  // False while acknowledged records are being fetched back.
  bool can_read() const { return foldable_ == acknowledged_; }
  // Acknowledged transactions are in memory, and not folded.
  bool can_fold() const { return foldable_ > folded_; }
  // Writers wait for a fold, or would soon.
  bool should_fold() const;
  // For Folder::Fold, whose result goes to OnFolded. REQUIRES: can_fold().
  std::vector<Slot> SlotsToFold() const;
  // Keeps the memory of records that nobody else holds, for later ones.
  void OnFolded(std::vector<Slot> slots);
  // For when the writer is idle.
  void FreeSpareMemory();

  uint64_t folded() const { return folded_; }
  uint64_t foldable() const { return foldable_; }
  uint64_t owned() const { return owned_; }
  uint64_t acknowledged() const { return acknowledged_; }
  uint64_t stored() const { return stored_; }
  uint64_t committed() const { return committed_; }
  // Of the newest record.
  uint64_t last() const { return folded_ + entries_.size(); }
  uint64_t transaction_bytes() const { return transaction_bytes_; }
  // Of the records in memory.
  uint64_t unfolded_bytes() const { return record_bytes_ + open_.bytes(); }
  const Counters& counters() const { return counters_; }

 private:
  struct Entry {
    RecordPtr record;
    bool is_stored = false;
  };

  void CloseRecord(RecordKind kind);
  uint64_t DrawLink();
  void KeepMemoryOf(const RecordPtr& record);
  void SendRecords();
  void OnStored(uint64_t number, uint64_t version);
  void FetchLoans();
  void OnFetched(uint64_t number, Stored stored);
  Entry& At(uint64_t number) { return entries_[number - folded_ - 1]; }
  uint64_t& VersionOfSlot(uint64_t number) {
    return slot_versions_[number % slot_versions_.size()];
  }

  Access* const access_;
  const uint64_t volume_bytes_;
  std::vector<uint64_t> slot_versions_;
  RecordBuilder open_;
  SpareBuffers small_spares_;
  SpareBuffers large_spares_;  // for full records
  uint64_t transaction_bytes_ = 0;
  Link last_link_;             // of the newest record
  std::deque<Entry> entries_;  // the records after `folded_`

  // Numbers of records.
  uint64_t folded_;
  uint64_t foldable_;  // the last end of a transaction up to `owned_`
  uint64_t owned_;     // acknowledged and without loans, with all before it
  uint64_t
      asked_;  // records with loans up to here are fetched, or on their way
  uint64_t acknowledged_;
  uint64_t stored_;  // with all before it
  uint64_t sent_;
  uint64_t committed_;

  uint64_t record_bytes_ = 0;     // of `entries_`
  uint64_t committed_bytes_ = 0;  // the part of them up to `committed_`
  uint64_t records_in_flight_ = 0;
  uint64_t bytes_in_flight_ = 0;
  uint64_t fetches_in_flight_ = 0;

  // The records up to `indexed_`. Built by reads, so others do not pay for it.
  Extents index_;
  uint64_t indexed_;
  Census census_{access_};
  Counters counters_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_JOURNAL_H_
