// Tickets: how clients and servers prove to each other, on every fabric, who
// they are (docs/security.md).
//
// A coordinator or server makes a ticket with a key that only coordinators and
// servers have. The ticket's secret is a code over the ticket made with that
// key, so every server can compute it, and nobody can change a ticket or invent
// one. Only the holder gets the secret. It never travels again: a hello carries
// a proof, which is a code over the hello made with the secret, and so does its
// answer. A proof names the server and its life, and is of no use elsewhere.
//
// All codes are HMAC-SHA256 and compared in constant time. Nothing here needs a
// clock: a ticket ends when servers drop its key.
//
// Thread-safety: pure functions, plain values.
#ifndef WHALE_TICKETS_TICKET_H_
#define WHALE_TICKETS_TICKET_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "proto/control.pb.h"
#include "proto/wire.h"
#include "tickets/keys.h"

namespace whale::tickets {

// A ticket and its secret: what the holder has.
struct Pass {
  wire::Ticket ticket{};
  Secret secret{};
};

// REQUIRES: `generation` is at most wire::kMaxTokenGeneration.
Pass MakePass(const Key& key, wire::Role role, uint64_t holder,
              uint32_t generation = 0);

// Puts ticket and proof into a hello that is complete otherwise.
void Prove(const Pass& pass, wire::Hello* hello);
// Returns the secret of the hello's ticket, for the answer. Checks that the
// caller knows it, and that the ticket covers what the hello says of the
// caller. kPermissionDenied: it does not; the message is for the caller.
absl::StatusOr<Secret> CheckHello(const KeyRing& keys,
                                  const wire::Hello& hello);

// Puts the proof into the answer to the hello `asked`.
void ProveAnswer(const Secret& secret, const wire::Hello& asked,
                 wire::Hello* answer);
// Returns true if the answer comes, unchanged, from a server of the cluster.
bool IsProvedAnswer(const Secret& secret, const wire::Hello& asked,
                    const wire::Hello& answer);

// Between clients and coordinator: to get the next ticket for the same number.
proto::GetTicketRequest RenewalOf(const Pass& pass);
// Returns the client's number if the request is of a ticket's holder and that
// ticket has not ended.
std::optional<uint64_t> RenewedClient(const KeyRing& keys,
                                      const proto::GetTicketRequest& request);
void PutPass(const Pass& pass, proto::TicketReply* reply);
// None: the reply is malformed.
std::optional<Pass> PassOf(const proto::TicketReply& reply);

}  // namespace whale::tickets

#endif  // WHALE_TICKETS_TICKET_H_
