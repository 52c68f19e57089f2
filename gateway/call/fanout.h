// The base of commands that send one request to the store for each of their
// keys.
//
// Such a command can fail after a part of its writes. Its error is UNCERTAIN
// then, because every other error promises that nothing was written. No further
// request starts after a failure.
//
// Thread-safety: none. Ownership: create it with std::make_shared. It lives as
// long as the store answers it.
#ifndef WHALE_GATEWAY_CALL_FANOUT_H_
#define WHALE_GATEWAY_CALL_FANOUT_H_

#include <cstddef>
#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "gateway/call/call.h"
#include "whale/client.h"

namespace whale::gateway {

class Fanout : public std::enable_shared_from_this<Fanout> {
 public:
  explicit Fanout(Call* call) : call_(*call) {}
  virtual ~Fanout() = default;

 protected:
  // Calls `request(i)` for each i below `count`, with a bounded number in
  // flight. Each sends one request, whose callback is made by OnHead or
  // OnWritten. After the last reply, calls `then` or finishes with the error.
  void ForEach(size_t count, std::function<void(size_t)> request,
               std::function<void()> then,
               size_t max_in_flight = kMaxKeysInFlight);

  // `take` gets the entry. A failed read makes the command fail.
  template <typename Take>
  Store::HeadDone OnHead(Take take) {
    return [self = shared_from_this(),
            take](const absl::StatusOr<KeyState>& read) {
      read.ok() ? take(read->entry) : self->Fail(AsReadFailure(read.status()));
      self->Arrive();
    };
  }
  // `take` gets every result, also those that make the command fail.
  template <typename Take>
  Client::WriteDone OnWritten(Take take) {
    return [self = shared_from_this(),
            take](const absl::StatusOr<WriteResult>& written) {
      self->NoteWrite(written.status());
      take(written);
      self->Arrive();
    };
  }

  // The present ForEach sends no more requests.
  void Stop() { count_ = next_; }
  // The same, and it finishes the call with this error.
  void Fail(const absl::Status& status);
  // Finishes the call now. REQUIRES: no request is in flight.
  void FinishWithFailure(const absl::Status& status);

  Call& call_;

 private:
  void NoteWrite(const absl::Status& status);
  void Arrive();
  void Continue();

  std::function<void(size_t)> request_;
  std::function<void()> then_;
  size_t count_ = 0;
  size_t next_ = 0;
  size_t in_flight_ = 0;
  size_t max_in_flight_ = 0;
  bool has_written_ = false;
  absl::Status error_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_FANOUT_H_
