// Connections to servers: one each, opened with the first operation that needs
// it and again after a loss, as long as operations wait for it.
//
// Only this class changes the state of a link.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_TRANSPORT_CONNECTIONS_H_
#define WHALE_CLIENT_CORE_TRANSPORT_CONNECTIONS_H_

#include <cstdint>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "client/core/route/dispatcher.h"
#include "client/core/state/attempts.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/held_ticket.h"
#include "client/core/state/link.h"
#include "client/core/state/operation.h"
#include "client/core/state/value_memory.h"
#include "fabric/fabric.h"
#include "proto/wire.h"

namespace whale::client {

// How often connections are looked at, and how old an unanswered request must
// be to suspect that the map is old.
inline constexpr int64_t kCheckNs = 100'000'000;

class Connections {
 public:
  Connections(Env* env, ValueMemory* memory, ClusterView* cluster,
              HeldTicket* ticket, Attempts* attempts, Dispatcher* dispatcher)
      : env_(*env),
        memory_(*memory),
        cluster_(*cluster),
        ticket_(*ticket),
        attempts_(*attempts),
        dispatcher_(*dispatcher) {}

  void Connect(Link* link);
  wire::Hello MakeHello(const Link& link);
  // Returns null for a connection that was given up.
  Link* LinkOf(fabric::ConnectionId connection);
  [[gnu::noinline]] void OnConnected(Link* link, const fabric::Event& event);
  void OnDisconnected(Link* link, const fabric::Event& event);
  // Ends the connection, and places its operations again.
  [[gnu::noinline]] void LoseLink(Link* link, std::string error,
                                  bool alive = true);
  // Afterwards no server can read the operation's pieces.
  void EndPieces(PendingOperation* operation);
  // For the end of the core.
  void EndAll();

  // Looks for servers that are silent. Call it once in kCheckNs.
  void CheckLinks();
  // `check_at_ns`: the time of the next CheckLinks.
  int64_t LinkDeadlineNs(const Link& link, int64_t check_at_ns) const;
  bool AwaitsOthers() const;

 private:
  // Frees a place of the client's own fabric, if it has a spare connection.
  void CloseSpare();
  void OnConnectLate(Link* link);
  void EndConnection(Link* link, bool alive);
  void CondemnGrants(Link* link);
  void DropSilentLink(Link* link);

  Env& env_;
  ValueMemory& memory_;
  ClusterView& cluster_;
  HeldTicket& ticket_;
  Attempts& attempts_;
  Dispatcher& dispatcher_;

  absl::flat_hash_map<uint64_t, Link*> links_by_connection_;
  Link* last_heard_ = nullptr;  // events come in runs of one connection
  uint64_t nonce_ = 0;          // of the last hello
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_TRANSPORT_CONNECTIONS_H_
