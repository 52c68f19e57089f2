// A batch request, taken apart into the writes that it consists of.
//
// Thread-safety: none. Ownership: the entries are valid until the next Parse,
// and only as long as a value with an owner lives.
#ifndef WHALE_PRIMARY_PARSED_BATCH_H_
#define WHALE_PRIMARY_PARSED_BATCH_H_

#include <compare>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "primary/write.h"
#include "replica/shard_keys.h"

namespace whale::primary {

class ParsedBatch {
 public:
  struct Condition {
    Write read;        // `argument` is the expected version
    Lsn absent_since;  // 0: not asked for
  };
  struct Member {
    Write write;
    uint64_t expiry = 0;  // for Ordering to fill in
    // The rest is for sequences (write_sequence.h).
    Member* previous = nullptr;  // the last earlier write of its key
    bool has_expiry = false;     // `expiry` is filled in
    bool is_dropped = false;
    uint8_t record_flags = 0;
  };

  // Returns false if the batch is malformed, has a key of another shard, writes
  // a key twice without being a sequence, or writes without a request number.
  bool Parse(const Write& request, const replica::ShardKeys& keys);
  // Returns true if a split has taken one of its keys from the shard.
  bool has_moved() const { return has_moved_; }

  std::span<const Condition> conditions() const { return conditions_; }
  std::span<Member> members() { return members_; }
  bool Writes(const Write& read) const;
  // In the log, with the head.
  uint64_t record_bytes() const { return record_bytes_; }
  // Removes the dropped members, and counts the bytes of the others again.
  void Compact();

 private:
  struct WrittenKey {
    auto operator<=>(const WrittenKey&) const = default;

    uint64_t hash = 0;
    std::string_view key;
    size_t member = 0;
  };

  // Returns true if some member has a previous one.
  bool LinkWritesOfKeys();

  std::string copy_;  // of a request that lies in the client's memory
  std::vector<Condition> conditions_;
  std::vector<Member> members_;
  std::vector<WrittenKey> sorted_keys_;
  uint64_t record_bytes_ = 0;
  bool has_moved_ = false;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_PARSED_BATCH_H_
