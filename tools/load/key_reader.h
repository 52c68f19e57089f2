// Reads many keys with their values from a running cluster, for dumps and
// backups.
//
// A walk lists the keys in several lanes side by side
// (client/readers/list_walk.h). Short values come in the pages of the list. The
// other values are read by gets, many at a time.
//
// The sink may block, for example on a pipe. As in BulkClient, that time makes
// no request fail, and no TTL longer.
//
// Thread-safety: none. Ownership: the client and the sink outlive this object.
// After an error, requests may be in flight. Then the client must be polled
// only while this object lives.
#ifndef WHALE_TOOLS_LOAD_KEY_READER_H_
#define WHALE_TOOLS_LOAD_KEY_READER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "client/base/call.h"
#include "client/base/key_list.h"
#include "client/readers/list_walk.h"
#include "common/clock.h"
#include "common/hash_range.h"
#include "tools/load/bulk_client.h"
#include "whale/client.h"

namespace whale::tools {

// It is valid during the call that gets it.
struct FoundKey {
  std::string_view key;
  std::string_view value;
  uint64_t version = 0;
  bool typed = false;
  absl::Duration ttl = absl::InfiniteDuration();  // from now on; at least 1 ms
  absl::Time expires = absl::InfiniteFuture();    // as in ReadResult
};

// An error of any call ends the reading.
class KeySink {
 public:
  virtual ~KeySink() = default;

  // Gets each key of a walk first. Returns false to skip it.
  virtual absl::StatusOr<bool> NeedsValue(std::string_view /*key*/,
                                          uint64_t /*version*/) {
    return true;
  }
  virtual absl::Status Take(const FoundKey& found) = 0;
  // Runs after each page and each wait, and may call the client.
  virtual absl::Status OnTurn() = 0;
  // If it returns false, a walk ends early without an error.
  virtual bool WantsMore() const { return true; }
};

struct KeyWalk {
  std::string prefix = {};
  bool with_reserved = false;
  // Only the keys that this shard has at the time of each page.
  std::optional<uint16_t> shard = {};
  // If false, the pages have no values, which are those of the primaries.
  bool lists_values = true;
};

class KeyReader {
 public:
  // `timeout`: that of the client. `read`: for the gets.
  KeyReader(Client* client, absl::Duration timeout, const ReadOptions& read,
            KeySink* sink);
  KeyReader(const KeyReader&) = delete;
  KeyReader& operator=(const KeyReader&) = delete;

  // The errors of these calls are those of the client and of the sink.

  // Gives the sink the keys of a walk in no useful order, with the promises of
  // Client::ListKeys.
  absl::Status ReadAll(const KeyWalk& walk);
  // Begins to read a key, once there is space for its value. The sink gets
  // these keys in the order of the calls.
  absl::Status Add(std::string key, size_t listed_bytes = 0);
  // Returns when the sink has got all keys that were added.
  absl::Status Finish();
  // Waits until the client has no request in flight, and drops the results.
  void Abandon();

  // Keys that did not exist when a get asked for them.
  uint64_t absent() const { return absent_; }

 private:
  struct Read {
    std::string key;
    size_t bytes = 0;  // of the value; until it has come, as listed
    int64_t arrived_ns = 0;
    std::optional<absl::StatusOr<ReadResult>> result;
  };
  struct Page {
    client::Lane lane;
    std::string cursor;  // with which it was asked for
    int64_t sent_ns = 0;
    int64_t waited_before_ns = 0;  // `waited_ns_` then
    int64_t arrived_ns = 0;
    ShardCounts counts = {};  // of the client's map then
    client::OperationResult result = {};
  };

  void AskForPage(const KeyWalk& walk, client::Lane lane, std::string cursor);
  // Also asks for the lane's next page.
  absl::Status TakePage(const KeyWalk& walk, const Page& page);
  absl::Status TakeEntry(const client::ListedEntry& entry, const Page& page);
  // Waits for replies, and delivers the values of gets whose turn it is.
  absl::Status Turn(absl::Duration max_wait);
  absl::Status Deliver(const Read& read);
  // Returns what is left now of a TTL that has arrived earlier.
  absl::Duration LeftOf(absl::Duration ttl, int64_t arrived_ns);

  Client* const client_;
  const absl::Duration timeout_;
  const ReadOptions read_;
  KeySink* const sink_;
  BulkClient bulk_;
  BootClock clock_;
  int64_t waited_ns_ = 0;  // for the cluster, in all

  size_t asked_pages_ = 0;    // that have not been taken; one for each lane
  std::deque<Page> pages_;    // those of them that have arrived
  std::deque<Read> reads_;    // in the order of delivery
  size_t waiting_bytes_ = 0;  // of reads_
  uint64_t absent_ = 0;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_KEY_READER_H_
