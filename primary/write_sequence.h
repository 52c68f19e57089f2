// Turns a sequence (proto/batch.h) into an ordinary batch, which has a put of
// the last value of each key.
//
// A retry must get the same sums, although others may have changed the keys
// since. So the reply is stored after the value of the batch's first member.
//
// Thread-safety: none. Ownership: the members view its memory until the next
// call of Resolve.
#ifndef WHALE_PRIMARY_WRITE_SEQUENCE_H_
#define WHALE_PRIMARY_WRITE_SEQUENCE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "primary/parsed_batch.h"
#include "primary/write_checks.h"

namespace whale::primary {

class WriteSequence {
 public:
  // Returns false if it must wait for a time record. Otherwise the batch has
  // what takes effect, which may be nothing.
  bool Resolve(ParsedBatch* batch, WriteChecks* checks);

  std::string_view reply() const { return reply_; }
  // The newest record that an increment has depended on.
  Lsn observed() const { return observed_; }

 private:
  enum class Outcome : uint8_t { kDone, kStops, kMustWait };
  using Digits = std::array<char, 20>;

  // Makes the member a put of its sum.
  Outcome Increment(ParsedBatch::Member* member, WriteChecks* checks);
  void StoreReply(ParsedBatch::Member* first);

  std::vector<Digits> digits_;  // of each sum
  std::string sums_;
  std::string reply_;
  std::string first_value_;  // with the reply
  Lsn observed_;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_WRITE_SEQUENCE_H_
