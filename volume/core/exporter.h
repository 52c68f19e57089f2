// Copies a volume as it was after one transaction, while its writer continues.
//
// Pages are read at different moments, and a fold may be halfway. So the
// exporter follows the records, too, and applies all that came after the head
// with which it began. It alternates:
//
//   records up to the first gap → the head → some pages → records ...
//
// The head tells a gap from a record that is gone. If the record was only
// shortened, its pages are read again. If its slot was reused, the export
// starts over.
//
// A census runs beside it, because that may take longer than a small export.
// Once it is complete, the export skips the pages that have no data.
//
// Thread-safety: none. Ownership: access and target outlive it.
#ifndef WHALE_VOLUME_CORE_EXPORTER_H_
#define WHALE_VOLUME_CORE_EXPORTER_H_

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "volume/core/access.h"
#include "volume/core/census.h"
#include "volume/core/extents.h"
#include "volume/core/head.h"
#include "volume/core/lookup.h"
#include "volume/core/pipeline.h"
#include "volume/core/record.h"

namespace whale::volume {

// What an export that accepts loss has met; ordered.
enum class ExportLoss : uint8_t {
  kNone,
  kPossible,  // a shard may have lost its last writes
  kCertain,   // keys of the volume are gone
};

class Exporter {
 public:
  // As VolumeExport. An error ends the access.
  class Target {
   public:
    virtual ~Target() = default;
    virtual absl::Status Begin(const Head& head) = 0;
    virtual absl::Status Write(const Piece& piece) = 0;
  };

  // The pages with data, as a listing that began after this head found them.
  struct Listed {
    uint64_t head_version = 0;
    std::vector<PageName> pages;
  };

  // Leaves out the pages before `from_offset`. `listed` spares a listing, and
  // outlives the exporter.
  Exporter(Access* access, Target* target, uint64_t from_offset = 0,
           const Listed* listed = nullptr)
      : access_(access),
        target_(target),
        from_offset_(from_offset),
        listed_(listed) {}

  // Before Run. Copies a volume that reports data loss, too: its pages, with
  // zeros for lost ones, and its records up to the first that is lost. A lost
  // head, and a loss during the export, still fail it.
  void AcceptLoss() { accepts_loss_ = true; }
  void Run(Done done);

  ExportLoss loss() const { return loss_; }
  // Of the first pass over the pages.
  uint64_t done_bytes() const { return next_offset_; }
  // The number of the last record that it has read.
  uint64_t position() const { return next_ - 1; }

 private:
  void StartOver();
  bool CanCopy(const Found& found) const;
  void Begin(const Found& found);
  void LookForLostSlots();
  void ReadFoldedSlot();
  void ReadRecords();
  void TakeBatch();
  // Returns false at a gap.
  bool TakeRecord(const RecordPtr& record);
  void TakeFolded(const Record& record);
  void CheckHead(bool is_at_gap);
  void ForgetUpTo(uint64_t folded);
  void ReadPages();
  bool IsListingWorthIt() const;
  // Does for all pages without data what reading them again would do.
  void ClearHoles();
  void ReadSomePages();
  void ReadPage(uint64_t page, bool is_again);
  void OnPage(uint64_t page, bool is_again, const Stored& stored);
  void Emit(const Piece& piece);

  Access* const access_;
  Target* const target_;
  const uint64_t from_offset_;
  const Listed* const listed_;
  Census census_{access_};
  Done done_;
  bool accepts_loss_ = false;
  ExportLoss loss_ = ExportLoss::kNone;
  int tries_ = 0;
  Contents contents_;
  Pipeline pipeline_;

  uint64_t next_ = 0;            // number of the record that is looked for
  uint64_t min_generation_ = 0;  // that it may have
  RecordPtr before_;             // what the slot before it has
  uint64_t folded_ = 0;          // by the newest head that was read
  uint64_t batch_records_ = 1;   // read at a time
  std::vector<Stored> batch_;
  std::vector<RecordPtr> parts_;  // of a transaction that has not ended
  // Transactions that the target has, and the pages may not have.
  std::deque<RecordPtr> unfolded_;
  Extents unfolded_changes_;

  uint64_t next_offset_ = 0;  // of the first pass
  Extents to_read_again_;
  uint64_t pages_read_again_ = 0;
  uint64_t unlisted_bytes_ = 0;  // added to them since the last listing
  std::string page_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_EXPORTER_H_
