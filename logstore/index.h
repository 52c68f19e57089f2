// The index of one shard: from a key to its newest applied record.
//
// Extendible hashing (Fagin et al., TODS 1979) over pages of 4 KiB with 8-byte
// entries: 28 bits of the key's hash and the record's place in the pool (36
// bits of 16-byte units: pools up to 1 TiB). A page splits alone when it is
// full, without reading the log, so growing never stalls. Its halves merge
// again when keys are removed. LSN and version are in the record itself. DRAM
// only; recovery rebuilds it from the log.
//
// Of the 28 bits the low ones choose the page (directory) and the top 6 the
// home cache line in it; a record that finds its line full goes to the next.
// When more keys share all page bits than a page can hold (somebody made them
// so) the rest goes to an overflow table.
//
// A tombstone stays until the cleaner drops it, so a listing may meet far more
// of them than keys. Once the first page has split, each page implies the
// lowest hash bit of its entries. A tombstone's entry then has that bit
// inverted, and a walk passes this *marked* entry without reading the log.
//
// Thread-safety: none. Ownership: holds places in the pool, no memory of it.
#ifndef WHALE_LOGSTORE_INDEX_H_
#define WHALE_LOGSTORE_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/prefetch.h"
#include "logstore/record.h"

namespace whale::logstore {

class Index {
 public:
  // `pool_base`: what places count from.
  explicit Index(const std::byte* pool_base);
  ~Index();
  Index(const Index&) = delete;
  Index& operator=(const Index&) = delete;

  // The record of `key`, or nullptr. Compares the key in the log. A tombstone
  // is found like any record.
  const RecordHeader* Find(uint64_t hash, std::string_view key) const;
  // Makes `record` the key's entry unless a newer version is there already;
  // returns whether it did. If two records have one version, because a value
  // came back, the one with the higher LSN is newer.
  // `replaced`, if given, receives the record that was the entry until then, or
  // nullptr. REQUIRES: IsKeyed(*record); its key follows it.
  bool Apply(uint64_t hash, const RecordHeader* record,
             const RecordHeader** replaced = nullptr);
  // Makes the entry that is `from` point to `to`, whatever the versions; to
  // nullptr: removes it. Undoes an Apply. False if `from` is no entry. With
  // `to` equal to `from`, it marks a record that has become a tombstone.
  // REQUIRES: `to` has the same key.
  bool Replace(uint64_t hash, const RecordHeader* from, const RecordHeader* to);

  // Returns true if `record` is the entry of its key. Reads nothing of it.
  bool PointsTo(uint64_t hash, const RecordHeader* record) const;

  // Calls `visit` for every entry that may be of a key with this hash.
  void ForHash(uint64_t hash,
               absl::FunctionRef<void(const RecordHeader&)> visit) const;

  // Starts fetching what Find and Apply will touch: first the page's line; a
  // while later, the record whose key they will compare.
  void Prefetch(uint64_t hash) const {
    whale::Prefetch(HomeLineOf(StoredBits(hash)));
  }
  void PrefetchRecord(uint64_t hash) const;

  uint64_t size() const { return size_; }  // entries, tombstones too
  uint64_t memory_bytes() const;
  // Calls `visit(const RecordHeader&)` for every entry, in no useful order.
  // The index must not change meanwhile.
  template <typename Visitor>
  void ForEach(Visitor&& visit) const;
  void Clear();

  // --- Walking in an order that only the keys' hashes decide ---
  // Each replica has the same order, and growing keeps it. So a walk may go on
  // at another replica, and at any later time. A key that is there all the time
  // is visited, perhaps twice if it is written meanwhile.
  struct Cursor {
    uint32_t position = 0;
    uint64_t lsn = 0;  // of the last record visited at `position`

    constexpr bool at_end() const { return position >= 1u << kHashBits; }
    bool operator==(const Cursor&) const = default;
  };
  struct Walked {
    uint32_t position = 0;
    const RecordHeader* record = nullptr;

    // Behind this record.
    Cursor After() const { return {.position = position, .lsn = record->lsn}; }
  };
  // The next entries behind `*cursor`, at most a page's in most cases, and
  // moves it behind them. Tombstones are entries, too. REQUIRES:
  // !cursor->at_end().
  std::vector<Walked> NextPage(Cursor* cursor) const;
  // The same in any order, and without the marked entries. Some tombstones
  // have no mark, so the caller must still look for them.
  std::vector<Walked> NextPageUnsorted(Cursor* cursor) const {
    return WalkPage(cursor, /*skips_marked=*/true);
  }
  // The order of a walk.
  static bool IsBefore(const Walked& a, const Walked& b) {
    return a.position != b.position ? a.position < b.position
                                    : a.record->lsn < b.record->lsn;
  }
  static uint32_t PositionOfHash(uint64_t hash) {
    return PositionOf(StoredBits(hash));
  }

 private:
  static constexpr int kHashBits = 28;
  static constexpr int kPlaceBits = 36;
  static constexpr int kMaxDepth = 22;
  static constexpr size_t kLineEntries = 8;  // a cache line
  static constexpr size_t kPageLines = 64;
  static_assert(kPageLines == 1 << (kHashBits - kMaxDepth));
  static constexpr size_t kPageEntries = kPageLines * kLineEntries;
  // In a fuller page, a search that finds nothing reads many lines. The cleaner
  // makes such a search for each dead record.
  static constexpr size_t kSplitAt = kPageEntries * 8 / 10;
  static constexpr size_t kMergeAt = kPageEntries * 7 / 10;  // of both halves

  // Entry: hash bits << 36 | place; 0: free (no record lies at place 0).
  // A line's entries lie at its front.
  using Entry = uint64_t;
  static constexpr Entry kMarkBit = Entry{1} << kPlaceBits;
  struct alignas(4096) Page {
    Entry lines[kPageLines][kLineEntries];
  };
  struct PageInfo {
    uint16_t entries;
    uint16_t depth;  // so many low bits are the same in all its hashes
    uint32_t low;    // these bits
  };
  struct Chunk;  // pages and their infos

  static uint32_t StoredBits(uint64_t hash) {
    return static_cast<uint32_t>(hash & ((1u << kHashBits) - 1));
  }
  static uint32_t BitsOf(Entry entry) {
    return static_cast<uint32_t>(entry >> kPlaceBits);
  }
  static uint32_t PositionOf(uint32_t bits);
  static size_t HomeLine(uint32_t bits) { return bits >> kMaxDepth; }
  Page* PageOf(uint32_t bits) const {
    return directory_[bits & (directory_.size() - 1)];
  }
  const Entry* HomeLineOf(uint32_t bits) const {
    return PageOf(bits)->lines[HomeLine(bits)];
  }
  const RecordHeader* RecordOf(Entry entry) const {
    return reinterpret_cast<const RecordHeader*>(
        pool_base_ +
        (entry & ((Entry{1} << kPlaceBits) - 1)) * kRecordAlignment);
  }
  Entry EntryOf(uint32_t bits, const RecordHeader* record) const;
  static PageInfo& InfoOf(const Page* page);

  // Returns the entry without its mark. `info` is that of its page.
  static Entry Unmarked(Entry entry, const PageInfo& info) {
    if (info.depth == 0) return entry;
    return (entry & ~kMarkBit) | (info.low & 1) * kMarkBit;
  }
  std::vector<Walked> WalkPage(Cursor* cursor, bool skips_marked) const;

  // Bit i: entry i of the line has these hash bits, except perhaps the lowest.
  // A free entry's are 0.
  static uint32_t Matching(const Entry* line, uint32_t bits);
  // The entry whose record satisfies `is_it`, or nullptr.
  template <typename Predicate>
  Entry* FindEntry(uint64_t hash, const Predicate& is_it) const;
  // The entry of the key, or nullptr.
  Entry* FindKey(uint64_t hash, std::string_view key) const;
  [[gnu::noinline]] Entry* SearchKey(uint64_t hash, std::string_view key) const;
  [[gnu::noinline]] void Insert(uint64_t hash, Entry entry);
  void Remove(uint64_t hash, Entry* entry);
  static void Place(Page* page, Entry entry);
  static void TakeOut(Entry* line, Entry* entry);
  static void PullBack(Page* page, size_t line);
  void Split(uint32_t bits);
  // Merges the page with its other half, and returns true, if they fit.
  bool Merge(uint32_t bits);
  // Points the directory to the page, as its info says.
  void Link(Page* page);
  Page* NewPage(uint16_t depth, uint32_t low);
  void FreePage(Page* page);
  void FreeAll();

  const std::byte* const pool_base_;
  std::vector<Page*> directory_;  // a power of two of them
  uint64_t size_ = 0;
  std::vector<Chunk*> chunks_;
  size_t pages_ = 0;  // in use: the first ones of the chunks
  // By the whole hash. Mutable: FindEntry gives entries of either kind.
  mutable std::unordered_multimap<uint64_t, Entry> overflow_;
};

template <typename Visitor>
void Index::ForEach(Visitor&& visit) const {
  for (size_t i = 0; i < directory_.size(); ++i) {
    const Page* page = directory_[i];
    if (i >> InfoOf(page).depth != 0) continue;  // seen at its least index
    for (const auto& line : page->lines) {
      for (const Entry entry : line) {
        if (entry != 0) visit(*RecordOf(entry));
      }
    }
  }
  for (const auto& [hash, entry] : overflow_) visit(*RecordOf(entry));
}

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_INDEX_H_
