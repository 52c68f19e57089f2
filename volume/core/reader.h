// One read of the writer: what is not folded comes from the journal, and the
// rest from the pages.
//
// Thread-safety: none. Ownership: requests in flight keep the reader alive, so
// a caller that gives up must call Cancel.
#ifndef WHALE_VOLUME_CORE_READER_H_
#define WHALE_VOLUME_CORE_READER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "absl/status/status.h"
#include "volume/core/access.h"
#include "volume/core/extents.h"
#include "volume/core/journal.h"
#include "volume/core/pipeline.h"

namespace whale::volume {

class Reader : public std::enable_shared_from_this<Reader> {
 public:
  // `born`: of the volume's contents. REQUIRES: Journal::CheckRange is OK.
  static std::shared_ptr<Reader> Start(Access* access, Journal* journal,
                                       uint64_t born, uint64_t offset,
                                       std::span<char> buffer);
  Reader(Access* access, uint64_t born, uint64_t offset, std::span<char> buffer)
      : access_(access), born_(born), offset_(offset), buffer_(buffer) {}

  // The buffer is not touched any more.
  void Cancel() { missing_.Clear(); }

  // Set when the read has ended. It never ends if the access fails.
  const std::optional<absl::Status>& result() const { return result_; }
  uint64_t pages_read() const { return pages_read_; }

 private:
  void SkipHoles(const Census& census);
  bool ReadNextPage();
  void OnPage(uint64_t page, const Stored& stored);
  void Finish();

  Access* const access_;
  const uint64_t born_;
  const uint64_t offset_;
  const std::span<char> buffer_;
  Extents missing_;    // the ranges that the journal does not have
  uint64_t next_ = 0;  // offset from which no page was asked for
  Pipeline pipeline_;
  uint64_t pages_read_ = 0;
  bool has_absent_page_ = false;
  absl::Status status_;
  std::optional<absl::Status> result_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_READER_H_
