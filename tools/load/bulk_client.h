// Asynchronous gets and puts for a command that also blocks on a pipe or disk.
//
// Operations advance only while the command's one thread polls, but their
// timeout runs all the time. Here, one times out only after the cluster has had
// at least half of the timeout for it. A get is repeated. A put gets a new
// deadline instead: if it were repeated, the first one could still take effect,
// even after a later put of the same key.
//
// Thread-safety: none. Ownership: the client outlives this object, and must not
// be used afterwards if operations were still in flight.
#ifndef WHALE_TOOLS_LOAD_BULK_CLIENT_H_
#define WHALE_TOOLS_LOAD_BULK_CLIENT_H_

#include <cstdint>
#include <string>

#include "absl/time/time.h"
#include "common/clock.h"
#include "whale/client.h"

namespace whale::client {
class MultiWriteCall;
}  // namespace whale::client

namespace whale::tools {

class BulkClient {
 public:
  // `timeout`: that of the client.
  BulkClient(Client* client, absl::Duration timeout);
  BulkClient(const BulkClient&) = delete;
  BulkClient& operator=(const BulkClient&) = delete;

  // As those of Client, but Poll may return early. After blocking with puts in
  // flight, call Poll before any synchronous call of the client.
  void GetAsync(const std::string& key, const ReadOptions& options,
                Client::ReadDone done);
  // Sets `has_ended` in a later Poll. Both live until then.
  void WriteAsync(client::MultiWriteCall* call, bool* has_ended);
  void Poll(absl::Duration max_wait);

 private:
  // Returns the total time for which the thread was blocked. It has spent up to
  // `waited_ns` since the last call in waiting for the cluster.
  int64_t UpdateBlockedNs(int64_t waited_ns = 0);

  Client* const client_;
  const int64_t max_blocked_ns_;  // that counts for an operation's timeout
  BootClock clock_;
  int64_t updated_at_ns_ = clock_.NowNs();
  int64_t blocked_ns_ = 0;
  // blocked_ns_ when the timeout of all puts last started again.
  int64_t blocked_at_restart_ns_ = 0;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_BULK_CLIENT_H_
