// Which records go by value to a chain backup (protocol, sections 4 and 5,
// "Marks"). A mirror gets all of them so.
//
// Primary and forwarders must agree on this: what the primary did not send by
// value, the predecessor must, and nothing else. So delivery, claims,
// forwarding and pieces all ask DeliveryRule::GoesByValue.
//
// Thread-safety: none. Ownership: a role has one for its epoch.
#ifndef WHALE_METADATA_MCAST_DELIVERY_RULE_H_
#define WHALE_METADATA_MCAST_DELIVERY_RULE_H_

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <vector>

#include "common/check.h"
#include "common/ids.h"
#include "logstore/record.h"

namespace whale::metadata_mcast {

// A mark is a pad whose `request` is the limit for the records that follow it
// in its epoch. A later epoch delivers them by its policy.
inline bool IsMark(const logstore::RecordHeader& header) {
  return header.type == logstore::RecordType::kPad && header.request != 0;
}

class DeliveryRule {
 public:
  // Limits count the bytes of a record as it lies in the log.
  explicit DeliveryRule(uint64_t policy_max_bytes)
      : policy_max_bytes_(policy_max_bytes), max_bytes_(policy_max_bytes) {}

  // Only puts and deletes ever go by metadata, and what stands in the place of
  // one: the predecessor may have the value that the primary lacks, and the
  // successor's log must not get both. All others are small, or rare, or say
  // nothing without their value.
  // REQUIRES: OnMark has got all marks of the epoch before the record.
  bool GoesByValue(const logstore::RecordHeader& header) const {
    switch (header.type) {
      case logstore::RecordType::kPut:
      case logstore::RecordType::kDelete:
      case logstore::RecordType::kMissing:
        return logstore::RecordBytes(header) <= policy_max_bytes_ ||
               logstore::RecordBytes(header) <= MaxBytesAt(Lsn(header.lsn));
      default:
        return true;
    }
  }
  // The limit after the newest mark. It is never below the policy's.
  uint64_t max_bytes() const { return max_bytes_; }

  // Nobody will ask about records below `floor` any more.
  void OnMark(const logstore::RecordHeader& mark, Lsn floor) {
    const Lsn lsn(mark.lsn);
    WHALE_CHECK(IsMark(mark) && (marks_.empty() || marks_.back().lsn < lsn));
    if (const auto next = FirstAfter(floor); next != marks_.begin())
      marks_.erase(marks_.begin(), std::prev(next));
    max_bytes_ = std::max(mark.request, policy_max_bytes_);
    marks_.push_back({lsn, max_bytes_});
  }

 private:
  struct Mark {
    Lsn lsn;
    uint64_t max_bytes;
  };

  std::vector<Mark>::const_iterator FirstAfter(Lsn lsn) const {
    return std::ranges::partition_point(
        marks_, [lsn](const Mark& mark) { return mark.lsn <= lsn; });
  }
  uint64_t MaxBytesAt(Lsn lsn) const {
    if (marks_.empty() || marks_.back().lsn < lsn) return max_bytes_;
    const auto next = FirstAfter(lsn);
    return next == marks_.begin() ? policy_max_bytes_
                                  : std::prev(next)->max_bytes;
  }

  uint64_t policy_max_bytes_;
  uint64_t max_bytes_;
  std::vector<Mark> marks_;  // ascending
};

}  // namespace whale::metadata_mcast

#endif  // WHALE_METADATA_MCAST_DELIVERY_RULE_H_
