// Looks at the beginning of a source without taking it from its reader.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_LOOKAHEAD_H_
#define WHALE_TOOLS_RECORDS_LOOKAHEAD_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "common/units.h"
#include "tools/records/line_reader.h"

namespace whale::tools {

class Lookahead {
 public:
  static constexpr size_t kMaxBytes = 64 * kKiB;

  explicit Lookahead(ByteSource source) : source_(std::move(source)) {}

  // Each stops at kMaxBytes and at the end of the source. Errors: those of the
  // source.
  absl::Status ReadAll();
  // Reads until a line that is not blank is complete, so that a slow pipe is
  // not waited for.
  absl::Status ReadFirstLine();

  // What was read.
  std::string_view text() const { return bytes_; }
  // Returns true if text() is all there is.
  bool is_complete() const { return is_complete_; }
  // The first line that is not blank, as far as it was read.
  std::string_view FirstLine() const;

  // Returns the source from its beginning. Call it once.
  ByteSource Rewind();

 private:
  bool is_full() const { return is_complete_ || bytes_.size() == kMaxBytes; }
  absl::Status ReadMore();

  ByteSource source_;
  std::string bytes_;
  bool is_complete_ = false;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_LOOKAHEAD_H_
