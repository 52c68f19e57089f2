// A Store in memory for tests, whose machine can die at any call.
#ifndef WHALE_VOLUME_VM_FAKE_STORE_H_
#define WHALE_VOLUME_VM_FAKE_STORE_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/status_macros.h"
#include "volume/vm/pages.h"
#include "volume/vm/store.h"

namespace whale::vm {

class FakeStore final : public Store {
 public:
  absl::Status Read(uint64_t offset, std::span<char> buffer) override {
    WHALE_RETURN_IF_ERROR(Step());
    ForPieces(offset, buffer.size(), [&](char* stored, size_t at, size_t n) {
      std::copy_n(stored, n, &buffer[at]);
    });
    return absl::OkStatus();
  }
  absl::Status Write(uint64_t offset, std::string_view bytes) override {
    open_.emplace_back(offset, bytes);
    return Step();
  }
  absl::Status WriteInPlace(uint64_t offset, std::string_view bytes) override {
    in_place_bytes += bytes.size();
    return Write(offset, bytes);
  }
  absl::Status Zero(uint64_t offset, uint64_t bytes) override {
    return Write(offset, std::string(bytes, '\0'));
  }
  absl::Status Commit() override {
    WHALE_RETURN_IF_ERROR(Step());
    uint64_t sum = 0;
    for (const auto& write : std::exchange(open_, {})) {
      const std::string& bytes = write.second;
      sum += bytes.size();
      ForPieces(write.first, bytes.size(),
                [&](char* to, size_t at, size_t n) { bytes.copy(to, n, at); });
    }
    max_transaction_bytes = std::max(max_transaction_bytes, sum);
    return Step();  // stored, but perhaps not acknowledged
  }

  void FailAfter(uint64_t steps) { steps_left_ = steps; }
  // As a new writer finds it.
  void Reopen() {
    open_.clear();
    steps_left_ = UINT64_MAX;
  }

  uint64_t max_transaction_bytes = 0;
  uint64_t in_place_bytes = 0;

 private:
  absl::Status Step() {
    if (steps_left_ == 0) return absl::AbortedError("the machine has died");
    --steps_left_;
    return absl::OkStatus();
  }

  template <typename Visit>
  void ForPieces(uint64_t offset, size_t bytes, Visit visit) {
    for (size_t at = 0; at < bytes;) {
      const size_t within = (offset + at) % kPageBytes;
      const size_t n = std::min(bytes - at, kPageBytes - within);
      std::string& page = pages_[(offset + at) / kPageBytes];
      page.resize(kPageBytes);
      visit(&page[within], at, n);
      at += n;
    }
  }

  std::map<uint64_t, std::string> pages_;
  std::vector<std::pair<uint64_t, std::string>> open_;
  uint64_t steps_left_ = UINT64_MAX;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_FAKE_STORE_H_
