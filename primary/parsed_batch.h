// A batch request, taken apart into the writes that it consists of.
//
// Thread-safety: none. Ownership: the entries are valid until the next Parse,
// and only as long as a value with an owner lives.
#ifndef WHALE_PRIMARY_PARSED_BATCH_H_
#define WHALE_PRIMARY_PARSED_BATCH_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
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
  };

  // Returns false if the batch is malformed, has a key of another shard, writes
  // a key twice, or writes without a request number.
  bool Parse(const Write& request, const replica::ShardKeys& keys);
  // Returns true if a split has taken one of its keys from the shard.
  bool has_moved() const { return has_moved_; }

  std::span<const Condition> conditions() const { return conditions_; }
  std::span<Member> members() { return members_; }
  // In the log, with the head.
  uint64_t record_bytes() const { return record_bytes_; }

 private:
  bool WritesKeyTwice();

  std::string copy_;  // of a request that lies in the client's memory
  std::vector<Condition> conditions_;
  std::vector<Member> members_;
  std::vector<std::pair<uint64_t, std::string_view>> sorted_keys_;
  uint64_t record_bytes_ = 0;
  bool has_moved_ = false;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_PARSED_BATCH_H_
