// Reads onto the end of a string, without first filling the space with zeros.
#ifndef WHALE_COMMON_APPEND_READ_H_
#define WHALE_COMMON_APPEND_READ_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "common/check.h"

namespace whale {

// Calls `read` like a ByteSource (input_file.h), and returns its result. After
// an error, `text` has its old content.
template <typename Read>
absl::StatusOr<size_t> AppendRead(std::string* text, size_t most_bytes,
                                  const Read& read) {
  const size_t had = text->size();
  absl::StatusOr<size_t> got = 0;
  text->resize_and_overwrite(had + most_bytes, [&](char* data, size_t) {
    got = read(data + had, most_bytes);
    WHALE_CHECK(got.value_or(0) <= most_bytes);
    return had + got.value_or(0);
  });
  return got;
}

}  // namespace whale

#endif  // WHALE_COMMON_APPEND_READ_H_
