// A part of a shard's log, as servers send it to clients (kReadLog in
// proto/wire.h).
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_BASE_LOG_PART_H_
#define WHALE_CLIENT_BASE_LOG_PART_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "logstore/record.h"
#include "proto/control.pb.h"

namespace whale::client {

// Bytes to ask for first. Nearly all records are shorter.
inline constexpr uint64_t kLogPartBytes = 256 << 10;

// The order of the changes is lost.
absl::Status ChangesAreGone();

// Returns the first split of `shard` that a reader at `from` has not passed, or
// nullptr. A reader that begins at this moment (0) has passed all.
const proto::Handover* NextHandover(const proto::ClusterMap& map,
                                    uint32_t shard, uint64_t from);

class LogPart {
 public:
  // `from`: the LSN that the client has asked for; 0: the commit watermark.
  // `committed`: the commit watermark that came with the answer.
  LogPart(uint64_t from, uint64_t committed);

  // The part ends at this split, if it gets there. May be nullptr.
  void EndAt(const proto::Handover* handover) {
    if (handover != nullptr) end_ = handover->parent_lsn();
  }
  // The read had wire::kKeysOnly. Then a visited record may have no value after
  // its key, whatever its header says.
  void AllowStubs() { allows_stubs_ = true; }
  bool has_reached_handover() const { return next_ >= end_; }

  // Calls `visit` for each put and delete of the answer, in the order of their
  // versions, and for all members of a batch or none. Errors: kOutOfRange (a
  // value there is missing, lost or cleaned), kInvalidArgument (no record
  // begins at `from`), kDataLoss (the bytes are damaged).
  absl::Status Read(
      std::string_view bytes,
      absl::FunctionRef<void(const logstore::RecordHeader&)> visit);

  // Where to go on: behind the last whole record.
  uint64_t next() const { return next_; }
  // How many bytes the first record has, if the answer has no whole one; else
  // 0. Then ask for so many.
  uint64_t needed_bytes() const { return needed_bytes_; }
  // The headers of the last record and the last write that were passed. Those
  // from a gap have only LSN and checksum.
  const std::optional<logstore::RecordHeader>& last() const { return last_; }
  const std::optional<logstore::RecordHeader>& last_write() const {
    return last_write_;
  }

 private:
  // Returns false if `header` is no valid gap (logstore/log_filter.h).
  bool PassGap(const logstore::RecordHeader& header, bool is_first);
  // Takes the stub at the front of `bytes`, unless it is cut off or after the
  // part's end. Returns its length then, and otherwise 0.
  absl::StatusOr<size_t> PassStub(
      std::string_view bytes, bool is_first,
      absl::FunctionRef<void(const logstore::RecordHeader&)> take);

  std::optional<logstore::RecordHeader> last_, last_write_;
  uint64_t next_;
  const uint64_t committed_;
  uint64_t end_ = UINT64_MAX;
  uint64_t needed_bytes_ = 0;
  bool allows_stubs_ = false;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_LOG_PART_H_
