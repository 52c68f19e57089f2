// SETs, MSETs and increments that go to the primary as one sequence
// (proto/batch.h), and so share a commit.
//
// An increment that the primary cannot do stops the sequence. It then runs by
// itself, and gets its own error.
//
// Thread-safety and ownership: as PlainCalls.
#ifndef WHALE_GATEWAY_EXEC_PLAIN_WRITES_H_
#define WHALE_GATEWAY_EXEC_PLAIN_WRITES_H_

#include <string>

#include "absl/status/statusor.h"
#include "client/base/batch_request.h"
#include "gateway/exec/plain_calls.h"

namespace whale::gateway {

class PlainWrites final : public PlainCalls {
 public:
  explicit PlainWrites(Call* first) : PlainCalls(first) {}

 private:
  bool AddToRequest(Call& next) override;
  bool AddIncrement(const Call& next);
  bool AddPuts(const Call& next);
  void SendRequest() override;
  void OnReply(const absl::StatusOr<std::string>& reply);

  client::BatchRequest sequence_{/*is_sequence=*/true};
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_PLAIN_WRITES_H_
