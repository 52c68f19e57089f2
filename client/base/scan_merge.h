// Merges the pages of all shards into the result of one ordered scan.
//
// A key is returned only when every shard has ended or has reached it. Each
// shard is asked for a little more than its share of the limit, so most scans
// take one request per shard.
//
//   merge.Plan(counts, key_tags);
//   until merge.is_done(): send each of NextAsk(); pass replies to OnPage(),
//                          and Plan() again if that says so
//
// Thread-safety: none. Pure: no I/O and no clock.
#ifndef WHALE_CLIENT_BASE_SCAN_MERGE_H_
#define WHALE_CLIENT_BASE_SCAN_MERGE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "client/base/scan_page.h"
#include "common/hash_range.h"
#include "whale/scan.h"

namespace whale::client {

// Errors: kInvalidArgument.
absl::Status CheckScan(const ScanOptions& options);

// The arguments are those of a get's reply; a `lifetime_ms` of 0 means no TTL.
void SetTtl(uint64_t lifetime_ms, uint64_t expires_ms, ScanEntry* entry);

class ScanMerge {
 public:
  // Names the request that a page replies to.
  struct Tag {
    uint32_t plan = 0;
    uint32_t source = 0;
  };
  // A request for a page. The views are valid until the merge changes.
  struct Ask {
    Tag tag;
    uint32_t shard = 0;
    std::string_view start;
    std::string_view end;  // at most wire::kMaxScanEndBytes
    uint64_t max_entries = 0;
    uint64_t scan_limit = 0;  // see wire::kJoinsScans
  };
  enum class Outcome : uint8_t {
    kTaken,
    kWrongRange,  // a split has moved keys: Plan with the newer map
    kNotSorted,   // see ScanOptions::if_sorted
    kMalformed,
  };

  // The result counts only if CheckScan(options) is OK.
  explicit ScanMerge(const ScanOptions& options);

  // Begins, or continues after the last key that was returned. Pages for
  // earlier plans are ignored.
  void Plan(const ShardCounts& counts, bool key_tags);
  // Returns each request once.
  std::optional<Ask> NextAsk();
  Outcome OnPage(Tag tag, std::string bytes);
  // Leaves the rest to the next call, unless there is no entry yet.
  // REQUIRES: !is_done().
  void EndEarly();

  bool is_done() const { return is_done_; }
  // Complete once the merge is done, except for the values of `unfetched`.
  ScanResult& result() { return result_; }
  // The indexes of the entries whose values were too long for a page.
  const std::vector<size_t>& unfetched() const { return unfetched_; }

 private:
  // One shard.
  struct Source {
    std::string_view unreturned() const {
      return std::string_view(entries).substr(offset);
    }

    uint32_t shard = 0;
    HashRange range;
    std::string start;  // of its next request: it has reached all keys below
    bool is_asked = false;
    bool has_ended = false;
    std::string entries;  // as in a page; those before `offset` are returned
    size_t offset = 0;
    size_t count = 0;  // of the others
    PageEntry first;   // of them
    // The last key of a page without wire::kScanHasTtls; empty: there was none.
    std::string untold_until;
  };

  // `page` views `*owner`, which may be taken.
  void AddEntries(const PageView& page, std::string* owner,
                  Source* source) const;
  void ReturnFirstOf(Source* source);
  void ReturnWhatIsSafe();

  const std::string prefix_;
  const bool keys_only_;
  const uint64_t limit_;
  std::string start_;
  std::string end_;
  std::string asked_end_;  // not before `end_`, and short enough for a request
  uint32_t plan_ = 0;
  std::vector<Source> sources_;
  // No key can be returned before each source has sent its first page.
  size_t first_asks_ = 0;
  size_t first_pages_ = 0;
  ScanResult result_;
  uint64_t result_bytes_ = 0;
  std::vector<size_t> unfetched_;
  bool is_done_ = false;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_SCAN_MERGE_H_
