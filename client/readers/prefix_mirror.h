// What a watch with `with_expiry` adds to the change feeds: the present keys,
// the mark, and expiries.
//
// The mirror says which keys to get: each listed one, and each whose TTL is
// due. One rule orders their replies among the changes. A reply counts only
// once the feed of its shard has passed its watermark, and only if the feed has
// not changed the key meanwhile. So no value goes back in time, and a deleted
// key is not called expired. Clocks only decide when to ask.
//
// Pure: no I/O and no clock. Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_PREFIX_MIRROR_H_
#define WHALE_CLIENT_READERS_PREFIX_MIRROR_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "client/readers/expiry_table.h"
#include "whale/client.h"

namespace whale::client {

class PrefixMirror {
 public:
  // Of the listing, and of each shard. A get is open until its reply counts.
  static constexpr size_t kMaxOpenGets = 128;

  // A linearizable get. It must come back once, by OnGet or OnGetFailed.
  struct Get {
    bool is_listed() const { return due_version == 0; }

    std::string key;
    uint32_t listed_bytes = 0;
    uint64_t due_version = 0;
    uint32_t due_shard = 0;
  };
  struct Reply {
    uint32_t shard = 0;  // of the key, by the map that the reply came with
    uint64_t watermark = 0;
    std::optional<Change> found = std::nullopt;  // as a put
    uint64_t lifetime_ms = 0;
  };
  using ShardOf = absl::FunctionRef<uint32_t(std::string_view)>;

  // Each reply of a feed, before its changes. `source`: Core::SourceOf.
  // `shard_ms`: the shard's clock; 0 if the server does not tell it.
  void OnFeed(uint32_t shard, uint64_t source, uint64_t shard_ms,
              int64_t now_ns);
  // The watch reports this change. `expiry_ms`: by the shard's clock, or 0.
  void OnChange(uint32_t shard, const Change& change, uint64_t expiry_ms);

  // Returns the cursor of the page to list now, if any. It must come back by
  // one of the next two. REQUIRES: all feeds have begun.
  std::optional<std::string> NextPage(int64_t now_ns);
  void OnPage(ListResult page);
  void OnPageFailed(int64_t now_ns);

  std::vector<Get> NextGets(int64_t now_ns, ShardOf shard_of);
  void OnGet(Get get, Reply reply, int64_t now_ns);
  void OnGetFailed(Get get, int64_t now_ns);
  // When NextPage or NextGets has more, unless an event comes first.
  int64_t NextDeadlineNs(int64_t now_ns) const;

  // Returns true if replies wait for the feed of this shard.
  bool Awaits(uint32_t shard) const;
  // The shard's changes below `position` are reported. Returns what follows.
  std::vector<Change> Release(uint32_t shard, uint64_t position);

  // The number of items that it keeps.
  size_t size() const;

 private:
  struct Held {
    Get get;
    Reply reply;
    int64_t due_ms = 0;  // of a found key with a TTL
  };
  struct ShardState {
    int64_t NowMs(int64_t now_ns) const;

    std::optional<int64_t> ahead_ms;  // of its clock
    uint64_t source = 0;
    size_t open_gets = 0;
    std::deque<Held> held;
  };
  enum class Listing : uint8_t { kIdle, kAsking, kDone, kMarked };

  void AddListedGets(std::vector<Get>* gets);
  bool IsSuperseded(const Get& get) const;
  void Close(const Get& get);
  void AskAgain(Get get, int64_t now_ns, int64_t pause_ms);

  std::map<uint32_t, ShardState> shards_;
  ExpiryTable expiries_;
  Listing listing_ = Listing::kIdle;
  std::string cursor_;
  int64_t list_at_ns_ = INT64_MIN;
  std::deque<Get> listed_;
  size_t open_listed_gets_ = 0;
  size_t open_listed_bytes_ = 0;
  absl::flat_hash_set<std::string> reported_;  // until the mark
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_PREFIX_MIRROR_H_
