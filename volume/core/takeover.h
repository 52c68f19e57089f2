// Makes this process the one writer of a name. It is also the recovery.
//
// 1. Raise the generation in the head. No earlier writer can fold any more.
// 2. Read the records after the folded one, while numbers follow each other,
//    generations do not fall, and links match.
// 3. Write an empty record, the seal, into the first gap. The next commit of an
//    earlier writer meets it. If that writer was faster, continue with step 2.
// 4. Read the versions of the other slots, and fold up to the seal.
//
// If the name has no volume, or it is to be discarded, step 1 leaves the head
// without contents, and all slots are blanked instead of the other steps. So a
// volume has all its slots from the start, and a seal needs no free space.
//
// Thread-safety: none. Ownership: access and folder outlive it.
#ifndef WHALE_VOLUME_CORE_TAKEOVER_H_
#define WHALE_VOLUME_CORE_TAKEOVER_H_

#include <cstdint>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "volume/core/access.h"
#include "volume/core/folder.h"
#include "volume/core/lookup.h"
#include "volume/core/pipeline.h"

namespace whale::volume {

struct TakeoverOptions {
  uint64_t writer = 0;  // random
  // Runs before anything is written; an error ends the takeover.
  absl::AnyInvocable<absl::Status(const Found&)> admit;
  // Also a volume that is intact is discarded.
  bool discards = false;
  // In a full pool, leaves records to the journal instead of waiting for space.
  bool may_leave_records = false;
};

class Takeover {
 public:
  Takeover(Access* access, Folder* folder, TakeoverOptions options);

  // When `done` runs, the folder has the head, and all records but
  // those of TakeUnfolded are folded.
  void Run(Done done);

  // What the name stood for before.
  const Found& found() const { return found_; }
  // Records of unfinished transactions have no pieces here.
  std::vector<Slot> TakeUnfolded();
  // The number of the last record of earlier writers.
  uint64_t position() const { return next_ - 2; }
  // By the index of the slot.
  const std::vector<uint64_t>& slot_versions() const { return slot_versions_; }

 private:
  void Raise();
  void OnFound(Found found);
  void OnRaised(const Head& head, uint64_t version);
  void ReadOn();
  // Takes the record in the slot if it is the next one, else seals.
  void DecideSlot(Stored* old, Access::Write write);
  void OnSlot(uint64_t version);
  void FoldTransactions(Done done);
  void FoldUpToSeal();
  // Visits the slots that have no record to fold.
  void SweepSlots(Done done);
  void SweepSlot(uint64_t index);
  void DecideSweep(const Stored* old, Access::Write write);
  void PadSlot(uint64_t index);

  Access* const access_;
  Folder* const folder_;
  TakeoverOptions options_;
  Done done_;
  Found found_;
  bool has_tried_ = false;  // to raise the generation
  bool may_pad_ = true;
  std::vector<uint64_t> slot_versions_;

  std::vector<Slot> unfolded_;
  uint64_t next_ = 0;            // number of the record that is looked for
  uint64_t min_generation_ = 0;  // that it may have
  RecordPtr before_;             // what the slot before it has
  RecordPtr taken_;              // what its slot has, or is to get
  Pipeline pipeline_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_TAKEOVER_H_
