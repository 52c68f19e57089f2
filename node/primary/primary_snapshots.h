// Serves snapshots at the primary (proto/snapshot.h).
//
// The first request passes the read gate as a linearizable get does, and then
// fixes the moment. Later pages tell nothing newer, so they need no gate.
// Lookups and pages share the server's scan budget with selects.
//
// Thread-safety: none. Lives as long as the primary role.
#ifndef WHALE_NODE_PRIMARY_PRIMARY_SNAPSHOTS_H_
#define WHALE_NODE_PRIMARY_PRIMARY_SNAPSHOTS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/clients/client_port.h"
#include "node/roles/shard_parts.h"
#include "primary/appender.h"
#include "primary/write.h"
#include "proto/snapshot.h"
#include "replica/snapshot.h"
#include "replica/value_snapshot.h"

namespace whale::node {

class PrimarySnapshots {
 public:
  // `appender` outlives it.
  PrimarySnapshots(const ShardParts& parts, Epoch epoch,
                   primary::Appender* appender)
      : parts_(parts), appender_(appender), last_id_(epoch.value() << 40) {}

  // `owner`: of the request's value, if that has a buffer of its own.
  void Serve(const ClientRequest& request, const primary::ValueOwner* owner);
  bool needs_turns() const { return !waiting_.empty() || !open_.empty(); }
  // Returns true if another turn should follow at once.
  bool Turn() { return needs_turns() && ServeWaiting(); }
  int64_t NextDeadlineNs() const {
    return open_.empty() ? INT64_MAX : sweep_at_ns_;
  }
  bool awaits_time() const;
  void OnConnectionLost(fabric::ConnectionId connection);
  void Stop();

 private:
  struct Request {
    std::string_view names() const { return owner != nullptr ? owned : copy; }

    fabric::ConnectionId connection;
    uint64_t tag = 0;
    uint8_t flags = 0;
    uint64_t id = 0;
    uint64_t offset = 0;
    wire::SnapshotTerms terms = {};
    wire::BufferGrant buffer = {};
    primary::ValueOwner owner = nullptr;
    std::string_view owned = {};
    std::string copy = {};
    // Once this is committed, the shard's time has reached that of the request.
    std::optional<Lsn> time_record = {};
    int64_t since_ns = 0;  // in `waiting_`
  };
  struct Open {
    std::unique_ptr<replica::Snapshot> snapshot;
    fabric::ConnectionId connection;
    Lsn watermark;
    bool is_of_prefix = false;
    int64_t used_ns = 0;
    uint64_t counted_bytes = 0;  // in Runtime::snapshot_bytes
  };

  void Admit(Request request);
  [[gnu::noinline]] bool ServeWaiting();
  void CountWait(const Request& request) const;
  void Run(Request request);
  void BeginOfPrefix(Request request);
  void BeginOfNames(Request request);
  // Returns kOk, or the refusal. kUnavailable: a key has expired only by the
  // clock.
  wire::Result LookUp(const Request& request, replica::ValueSnapshot* found);
  // Returns true if the shard has the keys that the client's map gives it.
  bool FitsMap(const Request& request) const;
  void AwaitTime(Request request);
  // Returns false if it has refused the request.
  bool HasMemoryFor(const Request& request);
  void Begin(const Request& request, std::unique_ptr<replica::Snapshot> begun);
  // Returns true if further pages follow.
  bool SendPage(const Request& request, uint64_t id, Open* open);
  void Recount(Open* open, uint64_t bytes) const;
  template <typename Predicate>
  void DropIf(Predicate is_over);
  void Refuse(const Request& request, wire::Result result,
              wire::Reason reason = wire::Reason::kNone) const;

  const ShardParts parts_;
  primary::Appender* const appender_;
  // A client may ask for a page of an earlier epoch on the same connection.
  uint64_t last_id_;
  std::map<uint64_t, Open> open_;  // by id
  // They have passed the read gate. Bounded by the clients' credits.
  std::deque<Request> waiting_;
  int64_t sweep_at_ns_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_PRIMARY_SNAPSHOTS_H_
