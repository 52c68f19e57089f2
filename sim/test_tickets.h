// Keys, tickets, hellos and answers of a cluster whose coordinator, clients and
// servers are made by a test, around one real server.
//
// Thread-safety: pure functions.
#ifndef WHALE_SIM_TEST_TICKETS_H_
#define WHALE_SIM_TEST_TICKETS_H_

#include <algorithm>
#include <cstdint>
#include <cstring>

#include "common/version.h"
#include "fabric/fabric.h"
#include "proto/directives.pb.h"
#include "proto/stored.pb.h"
#include "proto/wire.h"
#include "sim/server_node.h"
#include "tickets/ticket.h"

namespace whale::sim {

// The byte that the cluster's uuid consists of.
inline constexpr char kTestCluster = 'c';

inline tickets::Key TestKey(uint32_t number = 1) {
  return tickets::MakeKey({}, number);
}

// As the coordinator sends them: `newest` and the one before.
inline void SetTestKeys(uint32_t newest, proto::Directive* directive) {
  proto::TicketKeys* keys = directive->mutable_ticket_keys();
  keys->Clear();
  for (uint32_t number = newest > 1 ? newest - 1 : 1; number <= newest;
       ++number) {
    const tickets::Key key = TestKey(number);
    proto::TicketKey* added = keys->add_keys();
    added->set_number(number);
    added->set_secret(key.secret.data(), key.secret.size());
  }
  keys->set_signs_with(newest);
}

// Without a ticket.
inline wire::Hello TestHello(const ServerNode& to, wire::Purpose purpose) {
  wire::Hello hello{};
  hello.magic = wire::kHelloMagic;
  hello.version = kReleaseVersions.newest;
  hello.purpose = purpose;
  std::memset(hello.cluster_uuid, kTestCluster, sizeof(hello.cluster_uuid));
  hello.to_server = to.id().value();
  hello.to_incarnation = to.incarnation().value();
  return hello;
}

inline wire::Hello TestClientHello(const ServerNode& to, uint64_t client,
                                   wire::Role role = wire::Role::kWriter,
                                   uint32_t key = 1) {
  wire::Hello hello = TestHello(to, wire::Purpose::kClient);
  tickets::Prove(tickets::MakePass(TestKey(key), role, client), &hello);
  return hello;
}

inline wire::Hello TestPeerHello(const ServerNode& to, wire::Purpose purpose,
                                 uint32_t from, uint64_t incarnation) {
  wire::Hello hello = TestHello(to, purpose);
  hello.from_server = from;
  hello.from_incarnation = incarnation;
  tickets::Prove(tickets::MakePass(TestKey(), wire::Role::kServer, from),
                 &hello);
  return hello;
}

// The answer of the server that the hello is meant for.
inline wire::Hello TestAnswer(const fabric::Event& request) {
  wire::Hello asked{};
  std::memcpy(&asked, request.data,
              std::min<size_t>(request.length_bytes, sizeof(asked)));
  wire::Hello answer{};
  answer.magic = wire::kHelloMagic;
  answer.version = kReleaseVersions.newest;
  answer.purpose = asked.purpose;
  answer.from_server = asked.to_server;
  answer.from_incarnation = asked.to_incarnation;
  const tickets::Pass pass = tickets::MakePass(
      TestKey(asked.ticket.key), asked.ticket.role, asked.ticket.holder);
  tickets::ProveAnswer(pass.secret, asked, &answer);
  return answer;
}

}  // namespace whale::sim

#endif  // WHALE_SIM_TEST_TICKETS_H_
