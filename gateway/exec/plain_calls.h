// Consecutive commands of one client and group that the primary carries out in
// their order, with one request. They need no draft, and cannot lose a
// conflict.
//
// They all read (snapshot_reads.h) or all write (plain_writes.h). A mix needs a
// run. If its reply were lost in a failover, the primary could not tell the
// retry what a key had before the writes.
//
// Thread-safety: none. Ownership: create it with std::make_shared. After Send,
// it lives until each call is finished or given back.
#ifndef WHALE_GATEWAY_EXEC_PLAIN_CALLS_H_
#define WHALE_GATEWAY_EXEC_PLAIN_CALLS_H_

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "common/placement.h"
#include "gateway/call/call.h"
#include "gateway/call/read_series.h"
#include "gateway/store/database_keys.h"

namespace whale::gateway {

class PlainCalls : public std::enable_shared_from_this<PlainCalls> {
 public:
  using GiveBack = ReadSeries::GiveBack;

  virtual ~PlainCalls() = default;

  // Returns false if the call cannot join them, and then no later one may.
  // REQUIRES: its command has kPlain, and it has kept its arguments.
  bool Add(Call& next);
  size_t size() const { return calls_.size(); }
  // `give_back` gets the calls that have had no effect and must start again.
  // REQUIRES: the cluster has version 22, and there is a call.
  void Send(GiveBack give_back);

 protected:
  explicit PlainCalls(Call* first)
      : cluster_(first->owner().keyspace().cluster()) {}

  // Returns false, and leaves the request as it is, if the call does not fit.
  virtual bool AddToRequest(Call& next) = 0;
  virtual void SendRequest() = 0;
  // The result is valid until the next use.
  std::string_view Stored(const Call& call, std::string_view key) {
    if (call.database() == 0) return key;
    return stored_ = StoredKey(call.database(), key);
  }
  // The request has had no effect. The first call finds out the cause by
  // itself, unless it has used up its time.
  void OnRefused(const absl::Status& status);

  ClusterStore& cluster_;
  std::vector<Call*> calls_;
  GiveBack give_back_;

 private:
  const KeyPlacement placement_ = cluster_.placement();
  std::string group_;  // one of its stored keys; empty: none yet
  std::string stored_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_PLAIN_CALLS_H_
