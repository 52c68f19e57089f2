// Ordered scans: the keys of a range in ascending byte order, with their
// values and TTLs.
//
//   for (const auto& entry : whale::ScanRange(*client, {.prefix = "user/"})) {
//     if (!entry.ok()) return entry.status();
//     Use(entry->key, entry->value);
//   }
//
// Consistency: keys ascend strictly. A key that exists throughout comes exactly
// once, also across failovers and splits. Each entry, and each absence, was
// true at some moment of its call. A scan is no snapshot, may show a part of a
// batch, and cannot be part of a transaction.
//
// Cost: each call asks every shard. A primary sorts its keys at its first scan,
// and scans wait for that. It keeps the sorted copy in memory until no scan has
// come for an hour.
//
// Errors, besides those of all reads:
//   kInvalidArgument     `end` is before `start`, or a bound is longer than a
//                        key
//   kUnavailable         a shard is unavailable, misses a value, or is still
//                        sorting; the message says how far it is
//   kResourceExhausted   the sorted copy exceeds a server's --scan-memory-bytes
//   kFailedPrecondition  see `if_sorted`
#ifndef WHALE_SCAN_H_
#define WHALE_SCAN_H_

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace whale {

// Max entries of one call.
inline constexpr uint64_t kMaxScanEntries = 10'000;
// A call ends with the entry that takes its keys and values to this size.
inline constexpr uint64_t kMaxScanBytes = 16 << 20;

struct ScanOptions {
  std::string start = {};   // the first key; empty: no bound
  std::string end = {};     // the first key after the range; empty: no bound
  std::string prefix = {};  // of the keys between those, only these
  uint64_t limit = 0;       // max entries; 0: no limit but those above
  bool keys_only = false;   // values stay empty
  // As in ListOptions, but of a volume only its head.
  bool with_reserved = false;
  // Fails with kFailedPrecondition instead of making a primary sort its keys.
  bool if_sorted = false;
  // As in WriteOptions. A ScanRange applies it to each of its calls.
  std::optional<absl::Duration> timeout = {};
};

struct ScanEntry {
  std::string key;
  std::string value;
  uint64_t version = 0;
  uint32_t value_bytes = 0;  // also with `keys_only`
  bool typed = false;        // as in WriteOptions
  // As in ReadResult, so both are infinite if the key stays. They are empty if
  // the key has come from a server of release 0.21, whose scans do not tell
  // TTLs. Client::Head tells them at any server.
  std::optional<absl::Duration> lifetime = {};
  std::optional<absl::Time> expires = {};
};

struct ScanResult {
  // May be fewer than `limit` although more follow, for example after half of
  // the timeout.
  std::vector<ScanEntry> entries;
  // `start` of the call that continues this one; it never expires. Empty: the
  // range has no more keys.
  std::string next;
};

// All entries of a range, for one loop. `limit` is that of all together. The
// loop calls the client for a thousand at a time. An error is the last element.
//
// Thread-safety: none. Ownership: the client outlives it.
class ScanRange {
 public:
  class Iterator {
   public:
    using value_type = absl::StatusOr<ScanEntry>;
    using difference_type = std::ptrdiff_t;

    explicit Iterator(ScanRange* range) : range_(range) {}
    // The caller may move from the result.
    value_type& operator*() const { return range_->current_; }
    Iterator& operator++() {
      range_->Advance();
      return *this;
    }
    void operator++(int) { range_->Advance(); }
    bool operator==(std::default_sentinel_t) const { return range_->is_over_; }

   private:
    ScanRange* range_;
  };

  // Takes any client that has Scan.
  template <typename AnyClient>
  ScanRange(AnyClient& client, ScanOptions options)
      : scan_([&client](const ScanOptions& call) { return client.Scan(call); }),
        options_(std::move(options)),
        left_(options_.limit == 0 ? UINT64_MAX : options_.limit) {}

  // Makes the first call. REQUIRES: it is called once.
  Iterator begin() {
    Advance();
    return Iterator(this);
  }
  std::default_sentinel_t end() const { return {}; }

 private:
  void Advance();

  absl::AnyInvocable<absl::StatusOr<ScanResult>(const ScanOptions&)> scan_;
  ScanOptions options_;  // of the next call
  uint64_t left_;        // entries that further calls may return
  std::vector<ScanEntry> entries_;
  size_t taken_ = 0;
  absl::StatusOr<ScanEntry> current_;
  bool is_over_ = false;
};

}  // namespace whale

#endif  // WHALE_SCAN_H_
