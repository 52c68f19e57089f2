// What a server remembers of its coordinators' store, and what it makes of a
// coordinator that has the wrong one (protocol, section 8, "An old or lost
// store").
//
// Thread-safety: pure functions. Durability: none; a new process remembers
// nothing.
#ifndef WHALE_NODE_STORE_WITNESS_H_
#define WHALE_NODE_STORE_WITNESS_H_

#include <algorithm>
#include <string_view>
#include <utility>

#include "proto/control.pb.h"
#include "proto/directives.pb.h"

namespace whale::node {

// The beginning of the warning about such a coordinator.
inline constexpr std::string_view kWithoutCoordinator =
    "continues as without a coordinator: ";

// Keeps the newer of both, and the larger of their bounds.
inline void RememberStore(const proto::StoreWitness& told,
                          proto::StoreWitness* kept) {
  const uint64_t clients = std::max(told.client_bound(), kept->client_bound());
  const uint64_t lease_us =
      std::max(told.longest_lease_us(), kept->longest_lease_us());
  if (std::pair(told.leader_term(), told.revision()) >
      std::pair(kept->leader_term(), kept->revision())) {
    *kept = told;
  }
  kept->set_client_bound(clients);
  kept->set_longest_lease_us(lease_us);
}

// Returns the reason if the server is to ignore `directive` and continue; or
// empty. A refusal ends a server that has been directed and holds a shard only
// if it comes from the server's own cluster. `own`: its newest report.
inline std::string_view WhyToIgnore(const proto::Directive& directive,
                                    const proto::ServerReport& own) {
  if (directive.refused().empty()) return directive.warning();
  const bool holds =
      std::any_of(own.shards().begin(), own.shards().end(),
                  [](const auto& shard) { return shard.epoch() != 0; });
  if (holds && own.ticket_key() != 0 &&
      directive.cluster_uuid() != own.cluster_uuid()) {
    return directive.refused();
  }
  return {};
}

}  // namespace whale::node

#endif  // WHALE_NODE_STORE_WITNESS_H_
