// Knows which pages of a volume may have data, so that work can follow the data
// and not the size.
//
// It lists the pages' keys once, which walks the index of the cluster, and then
// learns of changes from its owner. Until the listing is complete, every page
// may have data. That stays so if values are lost, because a listing does not
// have their keys.
//
// Thread-safety: none. Ownership: the access outlives it.
#ifndef WHALE_VOLUME_CORE_CENSUS_H_
#define WHALE_VOLUME_CORE_CENSUS_H_

#include <cstdint>
#include <span>
#include <string>

#include "absl/container/btree_map.h"
#include "volume/core/access.h"
#include "volume/core/record.h"

namespace whale::volume {

class Census {
 public:
  explicit Census(Access* access) : access_(access) {}

  // Begins anew, for the pages of these contents. `done` may be null. It does
  // not run if Start comes again before.
  void Start(uint64_t born, Done done = nullptr);
  // For contents that have no page yet.
  void StartEmpty();
  // Takes somebody else's listing of the pages with data.
  void StartWith(uint64_t born, std::span<const PageName> pages);
  // Forgets all.
  void Stop();
  // The pages have got this piece, or in the case of data, may get it.
  void Note(const Piece& piece);

  bool is_started() const { return state_ != State::kIdle; }
  bool is_listing() const { return state_ == State::kListing; }

  // The first offset from `offset` on that may have data; UINT64_MAX if there
  // is none. A lost page counts as data.
  uint64_t NextData(uint64_t offset) const;
  // As NextData, but may skip lost pages.
  uint64_t NextListed(uint64_t offset) const;
  // The first offset from `offset` on that has no data, or else `end`.
  uint64_t NextHole(uint64_t offset, uint64_t end) const;

 private:
  enum class State : uint8_t { kIdle, kListing, kComplete, kFailed };
  static constexpr uint64_t kPagesPerWord = 64;

  void ListFrom(uint64_t born, const std::string& cursor);
  void Take(uint64_t born, const Listing& listing);
  void Finish(State state);
  void Add(uint64_t page);
  void Remove(uint64_t first_page, uint64_t end_page);
  bool knows_holes() const;
  uint64_t page_bytes() const { return access_->layout().page_bytes; }

  Access* const access_;
  State state_ = State::kIdle;
  uint64_t starts_ = 0;
  bool has_lost_values_ = false;
  Done done_;
  // A bit for each page. No word is 0.
  absl::btree_map<uint64_t, uint64_t> words_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_CENSUS_H_
