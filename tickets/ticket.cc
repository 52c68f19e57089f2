#include "tickets/ticket.h"

#include <algorithm>
#include <cstring>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"

namespace whale::tickets {
namespace {

template <typename T>
std::span<const std::byte> BytesOf(const T& value) {
  return std::as_bytes(std::span(&value, 1));
}

template <typename T>
std::string TextOf(const T& value) {
  return std::string(reinterpret_cast<const char*>(&value), sizeof(value));
}

template <typename T>
bool FromText(const std::string& text, T* value) {
  if (text.size() != sizeof(*value)) return false;
  std::memcpy(value, text.data(), sizeof(*value));
  return true;
}

std::span<const uint8_t> CodeIn(const std::string& text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

Secret SecretOf(const Key& key, const wire::Ticket& ticket) {
  return Code(key.secret, CodeFor::kTicket, {BytesOf(ticket)});
}

// Without its proof: that is made from the rest.
wire::Hello Unproved(wire::Hello hello) {
  std::memset(hello.proof, 0, sizeof(hello.proof));
  return hello;
}

Secret AnswerCode(const Secret& secret, const wire::Hello& asked,
                  const wire::Hello& answer) {
  return Code(secret, CodeFor::kAnswer,
              {BytesOf(asked), BytesOf(Unproved(answer))});
}

bool IsClient(const wire::Ticket& ticket) {
  return (ticket.role == wire::Role::kReader ||
          ticket.role == wire::Role::kWriter) &&
         ticket.holder >= 1 && ticket.holder <= wire::kMaxClient;
}

// Returns true if the hello claims no more than the ticket says.
bool Covers(const wire::Ticket& ticket, const wire::Hello& hello) {
  if (hello.purpose == wire::Purpose::kClient) {
    return IsClient(ticket) && hello.from_server == 0;
  }
  return ticket.role == wire::Role::kServer && hello.from_server != 0 &&
         ticket.holder == hello.from_server;
}

std::string WhyNoKey(const KeyRing& keys, uint32_t number) {
  if (keys.newest() == 0) {
    return "this server has no keys from the coordinator yet; try again";
  }
  if (number == 0) {
    return "the caller shows no ticket; clients get one from the coordinator";
  }
  if (number > keys.newest()) {
    return "this server does not have the key of the ticket yet; try again";
  }
  return "the ticket has ended; get a new one from the coordinator";
}

}  // namespace

Pass MakePass(const Key& key, wire::Role role, uint64_t holder,
              uint32_t generation) {
  WHALE_CHECK(generation <= wire::kMaxTokenGeneration);
  Pass pass;
  pass.ticket = {.key = key.number, .role = role, .holder = holder};
  std::memcpy(pass.ticket.generation, &generation,
              sizeof(pass.ticket.generation));
  pass.secret = SecretOf(key, pass.ticket);
  return pass;
}

void Prove(const Pass& pass, wire::Hello* hello) {
  hello->ticket = pass.ticket;
  const Secret proof =
      Code(pass.secret, CodeFor::kHello, {BytesOf(Unproved(*hello))});
  std::copy(proof.begin(), proof.end(), hello->proof);
}

absl::StatusOr<Secret> CheckHello(const KeyRing& keys,
                                  const wire::Hello& hello) {
  const Key* const key = keys.Find(hello.ticket.key);
  if (key == nullptr) {
    return absl::PermissionDeniedError(WhyNoKey(keys, hello.ticket.key));
  }
  const Secret secret = SecretOf(*key, hello.ticket);
  const Secret proof =
      Code(secret, CodeFor::kHello, {BytesOf(Unproved(hello))});
  if (!SameCode(proof, hello.proof)) {
    return absl::PermissionDeniedError(
        "the ticket is not of this cluster's coordinator, or its holder did "
        "not write this hello");
  }
  if (!Covers(hello.ticket, hello)) {
    return absl::PermissionDeniedError(
        "the ticket is for another role than the caller claims");
  }
  return secret;
}

void ProveAnswer(const Secret& secret, const wire::Hello& asked,
                 wire::Hello* answer) {
  const Secret proof = AnswerCode(secret, asked, *answer);
  std::copy(proof.begin(), proof.end(), answer->proof);
}

bool IsProvedAnswer(const Secret& secret, const wire::Hello& asked,
                    const wire::Hello& answer) {
  return SameCode(AnswerCode(secret, asked, answer), answer.proof);
}

proto::GetTicketRequest RenewalOf(const Pass& pass) {
  proto::GetTicketRequest request;
  request.set_ticket(TextOf(pass.ticket));
  request.set_proof(
      TextOf(Code(pass.secret, CodeFor::kRenewal, {BytesOf(pass.ticket)})));
  return request;
}

std::optional<uint64_t> RenewedClient(const KeyRing& keys,
                                      const proto::GetTicketRequest& request) {
  wire::Ticket ticket;
  if (!FromText(request.ticket(), &ticket) || !IsClient(ticket)) {
    return std::nullopt;
  }
  const Key* const key = keys.Find(ticket.key);
  if (key == nullptr) return std::nullopt;
  const Secret proof =
      Code(SecretOf(*key, ticket), CodeFor::kRenewal, {BytesOf(ticket)});
  if (!SameCode(proof, CodeIn(request.proof()))) return std::nullopt;
  return ticket.holder;
}

void PutPass(const Pass& pass, proto::TicketReply* reply) {
  reply->set_ticket(TextOf(pass.ticket));
  reply->set_secret(TextOf(pass.secret));
}

std::optional<Pass> PassOf(const proto::TicketReply& reply) {
  Pass pass;
  if (!FromText(reply.ticket(), &pass.ticket) ||
      !FromText(reply.secret(), &pass.secret) || !IsClient(pass.ticket)) {
    return std::nullopt;
  }
  return pass;
}

}  // namespace whale::tickets
