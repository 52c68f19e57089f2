// Where a server makes pages of scans, for all its shards. It counts their
// bytes and those of lists, since the writes of the next turn wait while they
// are copied.
//
// Thread-safety: none.
#ifndef WHALE_NODE_BASE_PAGE_BUFFER_H_
#define WHALE_NODE_BASE_PAGE_BUFFER_H_

#include <cstddef>
#include <cstdint>
#include <string>

namespace whale::node {

class PageBuffer {
 public:
  static constexpr size_t kMaxBytesPerTurn = 128 * 1024;

  std::string& page() { return page_; }
  // `turn`, here and below: Counters::turns.
  void CountPage(uint64_t turn) { CountBytes(turn, page_.size()); }
  // Counts a page that was made elsewhere.
  void CountBytes(uint64_t turn, size_t bytes) {
    bytes_ = (turn == turn_ ? bytes_ : 0) + bytes;
    turn_ = turn;
  }
  bool IsSpent(uint64_t turn) const {
    return turn == turn_ && bytes_ >= kMaxBytesPerTurn;
  }

 private:
  std::string page_;
  uint64_t turn_ = 0;
  size_t bytes_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_PAGE_BUFFER_H_
