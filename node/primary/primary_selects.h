// Reads of some elements of a hash or set (wire::RequestType::kSelect).
//
// They follow the rules of linearizable gets. Each scans its key's whole value,
// so those of large values wait for the server's scan budget.
//
// Thread-safety: none. Lives as long as the primary role.
#ifndef WHALE_NODE_PRIMARY_PRIMARY_SELECTS_H_
#define WHALE_NODE_PRIMARY_PRIMARY_SELECTS_H_

#include <cstdint>
#include <deque>
#include <string>

#include "node/clients/client_port.h"
#include "node/roles/read_rules.h"
#include "node/roles/shard_parts.h"
#include "primary/elements/selector.h"

namespace whale::node {

class PrimarySelects {
 public:
  explicit PrimarySelects(const ShardParts& parts) : parts_(parts) {}

  // REQUIRES: the shard serves the key.
  void Serve(const ClientRequest& request, uint64_t hash);
  bool has_waiting() const { return !waiting_.empty(); }
  // Returns true if any were waiting.
  bool Turn() { return has_waiting() && ServeWaiting(); }
  void OnConnectionLost(fabric::ConnectionId connection);
  void Stop();

 private:
  struct Select {
    fabric::ConnectionId connection;
    uint64_t tag = 0;
    uint64_t hash = 0;
    wire::BufferGrant buffer = {};  // for a reply that exceeds a message
    std::string key;
    std::string names;
    int64_t since_ns = 0;  // in `waiting_`
  };

  void ServeReleased(Select select);
  ReadVerdict Find(const Select& select) const;
  [[gnu::noinline]] bool ServeWaiting();
  void Reply(const Select& select, const ReadVerdict& verdict);
  void Refuse(const Select& select, wire::Result result) const;

  const ShardParts parts_;
  primary::Selector selector_;
  Select arrived_;  // keeps its memory
  // They have passed the read gate. Bounded by the clients' credits.
  std::deque<Select> waiting_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_PRIMARY_SELECTS_H_
