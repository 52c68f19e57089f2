#include "gateway/protocol/request_parser.h"

#include <algorithm>
#include <climits>
#include <cstddef>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/inline.h"
#include "gateway/protocol/numbers.h"
#include "gateway/protocol/words.h"

namespace whale::gateway {
namespace {

// The size of the buffer while no request is long.
constexpr size_t kUsualBytes = 16 * 1024;
// A slow client would leave the space for a long string unused for a long time.
// So the buffer has only this size until it is half full.
constexpr size_t kFirstLongBytes = 128 * 1024;
// As in Redis: longer strings are an error of the protocol.
constexpr int64_t kMaxStringBytes = 512 << 20;
// Bounds the work that is done in vain for a request that is not whole.
constexpr int64_t kMaxWholeStrings = 1024;

// As RequestParser::TakeShortNumber, for the line at `*line`, which has its
// first byte.
[[gnu::always_inline]] inline int64_t ReadShortNumber(const char** line,
                                                      const char* end) {
  if (end - *line < 4) return -1;
  const char* next = *line + 1;
  auto number = static_cast<uint32_t>(*next++ - '0');
  if (number > 9) return -1;
  while (std::memcmp(next, "\r\n", 2) != 0) {
    const auto digit = static_cast<uint32_t>(*next++ - '0');
    // TakeLine judges everything else, such as "01" or a seventh digit.
    if (digit > 9 || number == 0 || number > 99'999 || end - next < 2)
      return -1;
    number = number * 10 + digit;
  }
  *line = next + 2;
  return number;
}

}  // namespace

// A string whose length is known gets its space early. Otherwise the buffer
// doubles, so that a request with many strings is moved rarely.
size_t RequestParser::WantedBytes() const {
  const size_t used = end_ - (is_delivered_ ? position_ : begin_);
  size_t known = known_request_bytes();
  if (used < kFirstLongBytes / 2) known = std::min(known, kFirstLongBytes);
  return std::max({kUsualBytes, std::min(2 * used, max_request_bytes_),
                   std::max(used, known) + kLeastRoomBytes});
}

void RequestParser::MoveContent(size_t capacity) {
  const size_t used = end_ - begin_;
  if (capacity != capacity_) {
    std::unique_ptr<char[]> other(new char[capacity]);
    if (used > 0) std::memcpy(other.get(), at(begin_), used);
    buffer_ = std::move(other);
    capacity_ = capacity;
  } else {
    std::memmove(buffer_.get(), at(begin_), used);
  }
  position_ -= begin_;
  begin_ = 0;
  end_ = used;
}

std::span<char> RequestParser::Room() {
  FinishRequest();
  if (capacity_ - end_ < kLeastRoomBytes) MoveContent(NextBufferBytes());
  return {at(end_), capacity_ - end_};
}

void RequestParser::Shrink() {
  FinishRequest();
  const size_t enough = std::max(kUsualBytes, 2 * (end_ - begin_));
  if (capacity_ > enough) MoveContent(enough);
}

void RequestParser::Append(std::string_view bytes) {
  while (!bytes.empty()) {
    const std::span<char> room = Room();
    const size_t part = std::min(room.size(), bytes.size());
    std::memcpy(room.data(), bytes.data(), part);
    Filled(part);
    bytes.remove_prefix(part);
  }
}

WHALE_INLINE RequestParser::Result RequestParser::Next() {
  FinishRequest();
  if (!error_.empty()) return Result::kBroken;
  if (strings_left_ == 0 && TakeWholeArray()) return Result::kRequest;
  return NextInSteps();
}

RequestParser::Result RequestParser::NextInSteps() {
  while (true) {
    Step step;
    if (strings_left_ == 0) {
      step = BeginRequest();
    } else if (length_ < 0) {
      step = TakeLength();
    } else {
      step = is_skipping_ ? SkipString() : TakeString();
    }
    if (is_skipping_) begin_ = position_;
    switch (step) {
      case Step::kAgain:
        break;
      case Step::kIncomplete:
        return Result::kIncomplete;
      case Step::kComplete:
        return Deliver();
      case Step::kBroken:
        return Result::kBroken;
    }
  }
}

RequestParser::Result RequestParser::Deliver() {
  is_delivered_ = true;
  if (std::exchange(is_skipping_, false)) return Result::kTooLarge;
  for (const Piece& piece : pieces_) {
    arguments_.emplace_back(at(begin_ + piece.offset), piece.length);
  }
  for (const std::string& word : words_) arguments_.emplace_back(word);
  return Result::kRequest;
}

// The arguments of the last request are no longer needed.
WHALE_INLINE void RequestParser::FinishRequest() {
  if (!is_delivered_) return;
  is_delivered_ = false;
  arguments_.clear();
  pieces_.clear();
  words_.clear();
  request_bytes_ = 0;
  begin_ = position_;
  if (begin_ < end_) return;
  begin_ = position_ = end_ = 0;
  if (capacity_ <= kUsualBytes) return;
  buffer_.reset();
  capacity_ = 0;
}

RequestParser::Step RequestParser::Break(std::string error) {
  error_ = std::move(error);
  return Step::kBroken;
}

void RequestParser::Count(size_t argument_bytes) {
  request_bytes_ += argument_bytes + kArgumentBytes;
  if (request_bytes_ <= max_request_bytes_) return;
  is_skipping_ = true;
  pieces_.clear();
}

RequestParser::Step RequestParser::TakeLine(std::string_view* line,
                                            const char* error) {
  const size_t length = end_ - position_;
  if (length == 0) return Step::kIncomplete;
  const char* const start = at(position_);
  const void* const newline =
      std::memchr(start, '\n', std::min(length, kMaxLineBytes));
  if (newline == nullptr) {
    return length >= kMaxLineBytes ? Break(error) : Step::kIncomplete;
  }
  *line = {start,
           static_cast<size_t>(static_cast<const char*>(newline) - start)};
  position_ += line->size() + 1;
  if (line->ends_with('\r')) line->remove_suffix(1);
  return Step::kAgain;
}

int64_t RequestParser::TakeShortNumber() {
  const char* line = at(position_);
  const int64_t number = ReadShortNumber(&line, at(end_));
  position_ = line - at(0);
  return number;
}

[[gnu::flatten]] WHALE_INLINE bool RequestParser::TakeWholeArray() {
  const char* const start = at(position_);
  const char* const end = at(end_);
  const char* next = start;
  if (next == end || *next != '*') return false;
  int64_t left = ReadShortNumber(&next, end);
  if (left <= 0 || left > kMaxWholeStrings) return false;
  const size_t overhead_bytes = left * kArgumentBytes;
  for (; left > 0 && next != end && *next == '$'; --left) {
    const int64_t length = ReadShortNumber(&next, end);
    if (length < 0 || end - next < length + 2) break;
    arguments_.emplace_back(next, length);
    next += length + 2;
  }
  if (left > 0 || next - start + overhead_bytes > max_request_bytes_) {
    arguments_.clear();
    return false;
  }
  begin_ = position_;
  position_ += next - start;
  is_delivered_ = true;
  return true;
}

RequestParser::Step RequestParser::BeginRequest() {
  begin_ = position_;
  if (begin_ == end_) return Step::kIncomplete;
  if (*at(begin_) != '*') return TakeInline();
  strings_left_ = TakeShortNumber();
  if (strings_left_ >= 0) return Step::kAgain;
  strings_left_ = 0;
  std::string_view line;
  const Step step = TakeLine(&line, "too big mbulk count string");
  if (step != Step::kAgain) return step;
  const std::optional<int64_t> count = ParseInteger(line.substr(1));
  if (!count || *count > INT_MAX) return Break("invalid multibulk length");
  strings_left_ = std::max<int64_t>(*count, 0);
  return Step::kAgain;
}

RequestParser::Step RequestParser::TakeInline() {
  std::string_view line;
  const Step step = TakeLine(&line, "too big inline request");
  if (step != Step::kAgain) return step;
  if (!SplitWords(line, &words_)) return Break("unbalanced quotes in request");
  return words_.empty() ? Step::kAgain : Step::kComplete;
}

RequestParser::Step RequestParser::TakeLength() {
  if (position_ == end_) return Step::kIncomplete;
  if (*at(position_) != '$') {
    return Break(absl::StrCat("expected '$', got '",
                              std::string(1, *at(position_)), "'"));
  }
  int64_t length = TakeShortNumber();
  if (length < 0) {
    std::string_view line;
    const Step step = TakeLine(&line, "too big bulk count string");
    if (step != Step::kAgain) return step;
    length = ParseInteger(line.substr(1)).value_or(-1);
    if (length < 0 || length > kMaxStringBytes) {
      return Break("invalid bulk length");
    }
  }
  Count(static_cast<size_t>(length));
  length_ = length + 2;  // with the end of the line behind it
  return Step::kAgain;
}

RequestParser::Step RequestParser::TakeString() {
  const auto length = static_cast<size_t>(length_);
  if (end_ - position_ < length) return Step::kIncomplete;
  pieces_.push_back({.offset = position_ - begin_, .length = length - 2});
  position_ += length;
  length_ = -1;
  return --strings_left_ == 0 ? Step::kComplete : Step::kAgain;
}

RequestParser::Step RequestParser::SkipString() {
  const auto part = std::min<int64_t>(length_, end_ - position_);
  position_ += part;
  length_ -= part;
  if (length_ > 0) return Step::kIncomplete;
  length_ = -1;
  return --strings_left_ == 0 ? Step::kComplete : Step::kAgain;
}

}  // namespace whale::gateway
