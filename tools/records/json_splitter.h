// Splits a stream of JSON into its top-level objects, within limits.
//
// The objects follow each other, or are the elements of arrays. The splitter
// only matches brackets and quotes; a parser must check each object. It lets
// that parser run in bounded memory on an input of any size.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_JSON_SPLITTER_H_
#define WHALE_TOOLS_RECORDS_JSON_SPLITTER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "common/units.h"
#include "tools/records/line_reader.h"

namespace whale::tools {

class JsonSplitter {
 public:
  // Input beyond any of these is refused.
  static constexpr size_t kMaxObjectBytes = LineReader::kMaxLineBytes;
  static constexpr int kMaxDepth = 256;
  // Of all that is outside the strings of an object, and of a decoded string,
  // which the parser checks. The largest value fits in base64.
  static constexpr size_t kMaxTokenBytes = 6 * kMiB;
  static constexpr std::string_view kStringIsTooLong =
      "a string is longer than 6 MiB; a value has at most 4 MiB";

  explicit JsonSplitter(ByteSource source) : source_(std::move(source)) {}
  // Also splits the array that is the member `inner` of a top-level object.
  // With "in", {"a": 1, "in": [X, Y], "b": 2} gives {"a": 1, "in": []}, X, Y,
  // and
  // {"in": [], "b": 2}.
  JsonSplitter(ByteSource source, const std::string& inner)
      : source_(std::move(source)), inner_name_("\"" + inner + "\"") {}
  JsonSplitter(const JsonSplitter&) = delete;
  JsonSplitter& operator=(const JsonSplitter&) = delete;

  // Replaces `object` by the next one's text. Returns false at the end. Errors:
  // kInvalidArgument, with the line; those of the source.
  absl::StatusOr<bool> Next(std::string* object);
  // The line in which the last object began; the first is 1.
  uint64_t line() const { return object_line_; }

 private:
  static constexpr int kEnd = -1;

  // Returns false at the end, and after an error of the source.
  bool Fill();
  // Returns the next byte; kEnd also after an error of the source.
  int Get();
  // Begins the object's text. Returns false at the end.
  absl::StatusOr<bool> FindObject(std::string* object);
  // Returns true if `text` ends with the inner array's name and bracket.
  bool OpensInnerArray(std::string_view text) const;
  absl::Status CopyObject(std::string* object);
  // Copies what follows the opening quote, with the closing one.
  absl::Status CopyString(std::string* object);
  absl::Status Refuse(std::string_view why) const;

  ByteSource source_;
  std::string inner_name_;  // in quotes; empty: none
  absl::Status source_status_;
  std::string buffer_;
  std::string_view unread_;  // in buffer_
  int previous_ = 0;
  uint64_t line_ = 1;
  uint64_t object_line_ = 1;
  bool is_in_array_ = false;
  bool is_in_inner_array_ = false;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_JSON_SPLITTER_H_
