// Tells from the result of a get at one server (Operation::replica) whether
// that server has answered at all. One that refuses, as while its shard waits
// for replicas, and one that is unreachable both end in kUnavailable.
#ifndef WHALE_CLIENT_SERVER_ANSWER_H_
#define WHALE_CLIENT_SERVER_ANSWER_H_

#include "absl/status/status.h"

namespace whale::client {

// Marks the status of a get that its server has refused until the timeout.
inline constexpr char kServerRefusedPayload[] = "whale/server-refused";

inline bool HasServerAnswered(const absl::Status& status) {
  return status.ok() || absl::IsNotFound(status) ||
         absl::IsResourceExhausted(status) ||
         status.GetPayload(kServerRefusedPayload).has_value();
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_SERVER_ANSWER_H_
