// Folds records into the pages: writes the pages, then advances the head, then
// shortens the slots. Only after that may the slots be used again.
//
// A fold that ends halfway does no harm. The pages have only committed bytes,
// and the next writer folds the same records again.
//
// In a full pool a fold does what it can. It writes the zeros of all records
// first, because they make space. Then it writes data in the order of the
// records, and folds the transactions before the first page that is refused.
//
// Thread-safety: none. Ownership: the access outlives it.
#ifndef WHALE_VOLUME_CORE_FOLDER_H_
#define WHALE_VOLUME_CORE_FOLDER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "volume/core/access.h"
#include "volume/core/census.h"
#include "volume/core/extents.h"
#include "volume/core/head.h"
#include "volume/core/pipeline.h"
#include "volume/core/record.h"

namespace whale::volume {

// A record that is stored, and the version of its slot.
struct Slot {
  RecordPtr record;
  uint64_t version = 0;
};

class Folder {
 public:
  // Gets the folded slots back, with their new versions. In a full pool these
  // are only the first ones, or none.
  using FoldDone = absl::AnyInvocable<void(std::vector<Slot>)>;

  explicit Folder(Access* access) : access_(access), census_(access) {}

  // The head that this writer has stored.
  void Begin(const Head& head, uint64_t version) {
    head_ = head;
    head_version_ = version;
  }
  // REQUIRES: no other call is unfinished; the records follow the folded one,
  // the last is a kLast, and they include all of the previous call that it did
  // not fold.
  void Fold(std::vector<Slot> slots, FoldDone done);
  // Makes the pages that were written under `contents.born` the volume.
  // REQUIRES: no other call is unfinished, and all records are folded.
  void Publish(const Contents& contents, Done done);
  // From the next write of the head on, the volume has no writer.
  void Disown() { head_.writer = WriterOf(kNoOwner, 0); }

  Census& census() { return census_; }
  const Head& head() const { return head_; }
  uint64_t written_pages() const { return written_pages_; }

 private:
  static constexpr size_t kPagesPerChunk = 512;
  using VersionChunk = std::array<uint64_t, kPagesPerChunk>;

  struct PageChange {
    bool is_complete = false;  // nothing of the old page stays
    bool has_data = false;     // not only ranges of Zero
  };

  void MergeTransactions();
  void Merge(const Piece& piece, bool is_new);
  void ListIfWorthIt(Done done);
  PageChange ChangeOf(uint64_t page) const;
  void WritePages(Done done);
  // Both return false if there is no further page.
  bool StartNextZeros();
  bool StartNextData();
  // `index`: in `data_pages_`, if the page is there.
  void WritePage(uint64_t page, std::optional<size_t> index);
  void OnPageWritten(uint64_t page, uint64_t version);
  bool IsSettled(uint64_t page) const;
  size_t SlotsBeforeUnwrittenPages() const;
  void DropUnwrittenTransactions();
  void Finish();
  void DecidePage(uint64_t page, const Stored* old, Access::Write write);
  void AdvanceHead(Done done);
  void WriteHead(Done done);
  void ShortenSlots();
  void Shorten(Slot* slot);
  uint64_t VersionOf(uint64_t page) const;
  void SetVersion(uint64_t page, uint64_t version);

  Access* const access_;
  Census census_;
  Head head_;
  uint64_t head_version_ = 0;
  uint64_t written_pages_ = 0;
  // Spares a get for each page that is replaced. Chunks are made on demand, so
  // the size of the volume costs nothing. 0: absent or not known.
  absl::flat_hash_map<uint64_t, std::unique_ptr<VersionChunk>> page_versions_;

  // After a fold that was refused, until one is complete: the pages that have
  // all records up to `merged_`, which need not be written again.
  bool is_short_of_space_ = false;
  Extents settled_;
  uint64_t merged_ = 0;

  // Of the fold that is running.
  std::vector<Slot> slots_;
  FoldDone done_;
  Extents changes_;
  // Pages for which a record has data, also if later zeros replace it. In the
  // order of the records, and as a set.
  std::vector<uint64_t> data_pages_;
  absl::flat_hash_set<uint64_t> has_data_;
  std::vector<size_t> ends_;  // slots up to the end of each transaction
  uint64_t next_zeros_ = 0;   // an offset
  size_t next_data_page_ = 0;
  std::optional<size_t> data_pages_before_refusal_;
  Pipeline pipeline_;
  std::string page_value_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_FOLDER_H_
