// A client that records its operations for the checker.
//
// Every value is unique, and follows from the name at its start. So a read
// checks all bytes, and the history keeps only the name.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_VERIFY_RECORDER_H_
#define WHALE_BENCH_VERIFY_RECORDER_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "sim/checkers/history.h"
#include "whale/client.h"

namespace whale::bench::verify {

class Recorder {
 public:
  // `origin_ns`: time 0 of the history, on MonotonicNs.
  Recorder(std::unique_ptr<Client> client, uint32_t number, int64_t origin_ns)
      : client_(std::move(client)), number_(number), origin_ns_(origin_ns) {}

  // An absent key and an unmet condition are no errors.
  // Takes all but the value from `mutation`, which is a put or a delete.
  // Returns the key's new version, or 0.
  absl::StatusOr<uint64_t> Write(Mutation mutation, uint64_t value_bytes);
  // Starts all gets together. Returns the first error.
  absl::Status Get(std::span<const std::string> keys,
                   const ReadOptions& options, bool is_final);

  // Moves the operations so far.
  void MoveTo(checkers::History* history);
  Client& client() { return *client_; }
  uint32_t number() const { return number_; }
  int64_t NowUs() const;

 private:
  std::unique_ptr<Client> client_;
  uint32_t number_;
  int64_t origin_ns_;
  uint64_t puts_ = 0;
  std::deque<checkers::Operation> operations_;
};

}  // namespace whale::bench::verify

#endif  // WHALE_BENCH_VERIFY_RECORDER_H_
