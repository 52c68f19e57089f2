// The value that a write leaves behind, and the answer that is stored with it
// (node/README.md, section 16).
//
// Thread-safety: none. Ownership: refers to the bytes of the write and to the
// key's old record. Both must stay until the new record is written.
#ifndef WHALE_PRIMARY_NEW_VALUE_H_
#define WHALE_PRIMARY_NEW_VALUE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "logstore/record.h"
#include "primary/write.h"
#include "proto/wire.h"

namespace whale::primary {

class NewValue {
 public:
  NewValue() = default;
  NewValue(const NewValue&) = delete;
  NewValue& operator=(const NewValue&) = delete;

  // Computes both for a write that has an answer. `value`: what the write would
  // store without it. `old`: the key's record; nullptr if the key does not
  // exist. Returns kOk, or why nothing may be written.
  wire::Result Compute(const Write& write, std::string_view value,
                       const logstore::RecordHeader* old);

  // The bytes that the record stores behind its key.
  std::span<const std::string_view> parts() const {
    return {parts_.data(), count_};
  }
  size_t bytes() const { return bytes_; }

 private:
  static constexpr size_t kMaxNumberBytes = 20;

  std::string_view Print(int64_t number);
  void Add(std::string_view part) {
    parts_[count_++] = part;
    bytes_ += part.size();
  }
  // The last part. `answer_bytes`: of the parts before it.
  void AddAnswerLength(size_t answer_bytes);

  std::array<std::string_view, 4> parts_;
  size_t count_ = 0;
  size_t bytes_ = 0;
  std::array<char, kMaxNumberBytes> number_;
  std::array<char, logstore::kAnswerLengthBytes> length_;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_NEW_VALUE_H_
