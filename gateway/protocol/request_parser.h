// Splits the bytes of a client into requests: arrays of strings as client
// libraries send them, or lines as a person types them in telnet.
//
// Thread-safety: none. Memory: at most a request of the size that is allowed,
// rounded up. A larger request is skipped and reported, so its client gets an
// error and keeps its connection. Errors: after kBroken, nothing more can be
// read, since nobody knows where the next request begins.
#ifndef WHALE_GATEWAY_PROTOCOL_REQUEST_PARSER_H_
#define WHALE_GATEWAY_PROTOCOL_REQUEST_PARSER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace whale::gateway {

// Longest line. Also bounds what is read before a request's size is known.
inline constexpr size_t kMaxLineBytes = 64 * 1024;

class RequestParser {
 public:
  enum class Result {
    kIncomplete,  // more bytes are needed
    kRequest,     // see arguments()
    kTooLarge,    // a request was skipped
    kBroken,      // see error()
  };

  // Requests with more bytes are skipped. Each argument counts for
  // kArgumentBytes more than it has.
  static constexpr size_t kArgumentBytes = 32;
  void set_max_request_bytes(size_t bytes) { max_request_bytes_ = bytes; }

  // Returns room for the next bytes, and ends the validity of arguments().
  std::span<char> Room();
  // The first `bytes` of the last Room have been filled.
  void Filled(size_t bytes) { end_ += bytes; }
  void Append(std::string_view bytes);
  // Frees what earlier requests have left of a long buffer. As Room, it ends
  // the validity of arguments().
  void Shrink();

  Result Next();
  // The words of the last kRequest; never empty. Valid until Next or Room is
  // called.
  const std::vector<std::string_view>& arguments() const { return arguments_; }
  // Gives them away in exchange for an empty vector, whose memory is used next.
  void SwapArguments(std::vector<std::string_view>* empty) {
    arguments_.swap(*empty);
  }
  // Returns true if Next would have nothing to do.
  bool is_drained() const {
    return position_ == end_ && !is_delivered_ && error_.empty();
  }
  // Returns true if there are bytes of a request that was not delivered.
  bool has_input() const { return position_ != end_ || strings_left_ > 0; }
  // Why the result is kBroken, in the words of Redis.
  const std::string& error() const { return error_; }

  // The length of the unfinished request, up to the end of its present string.
  size_t known_request_bytes() const {
    return length_ > 0 && !is_skipping_ ? position_ - begin_ + length_ : 0;
  }
  size_t buffer_bytes() const { return capacity_; }
  // Returns an upper bound of buffer_bytes() after the next Room.
  size_t NextBufferBytes() const {
    return capacity_ - end_ >= kLeastRoomBytes
               ? capacity_
               : std::max(capacity_, WantedBytes());
  }
  // Returns true if a string has begun, and the buffer has space for more of
  // it.
  bool has_room_in_string() const {
    return length_ > 0 && !is_skipping_ && capacity_ - end_ >= kLeastRoomBytes;
  }

 private:
  // The buffer grows, or its content moves to the front, when less room is
  // left.
  static constexpr size_t kLeastRoomBytes = 4 * 1024;

  enum class Step { kAgain, kIncomplete, kComplete, kBroken };

  // An argument of the request that is being read: where it is, counted from
  // begin_.
  struct Piece {
    size_t offset = 0;
    size_t length = 0;
  };

  // Takes an array of short strings that has come whole, as nearly all do.
  // Returns false, with nothing taken, for everything else.
  bool TakeWholeArray();
  [[gnu::noinline]] Result NextInSteps();
  Step BeginRequest();
  Step TakeInline();
  Step TakeLength();
  Step TakeString();
  Step SkipString();
  // Takes the line at position_ if it is a type and a few digits, as nearly all
  // are that hold a number. Returns -1, with nothing taken, if it is not.
  int64_t TakeShortNumber();
  // Finds the line at position_, and moves behind it. kBroken with `error` if
  // the line is too long.
  Step TakeLine(std::string_view* line, const char* error);
  Step Break(std::string error);
  void Count(size_t argument_bytes);
  Result Deliver();
  void FinishRequest();
  // The size that a buffer without room must have.
  size_t WantedBytes() const;
  // Moves the content to the front of a buffer of this size.
  void MoveContent(size_t capacity);

  char* at(size_t position) const { return buffer_.get() + position; }

  std::unique_ptr<char[]> buffer_;
  size_t capacity_ = 0;
  size_t begin_ = 0;     // of the request that is being read
  size_t position_ = 0;  // everything before it has been read
  size_t end_ = 0;
  size_t max_request_bytes_ = 32 << 20;

  int64_t strings_left_ = 0;  // 0: between two requests
  int64_t length_ = -1;       // of the string at position_; -1: not read yet
  size_t request_bytes_ = 0;
  bool is_skipping_ = false;
  bool is_delivered_ = false;  // arguments_ points into the buffer
  std::vector<Piece> pieces_;
  std::vector<std::string> words_;  // of a line
  std::vector<std::string_view> arguments_;
  std::string error_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_PROTOCOL_REQUEST_PARSER_H_
