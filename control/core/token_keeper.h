// Follows the accepted tokens (view/known_tokens.h), and decides when the keys
// for tickets are replaced (view/ticket_keys.h).
//
// Thread-safety: none; part of the core.
#ifndef WHALE_CONTROL_CORE_TOKEN_KEEPER_H_
#define WHALE_CONTROL_CORE_TOKEN_KEEPER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/change/shard_machine.h"
#include "control/core/state/state_writer.h"
#include "control/core/ticket_issuer.h"
#include "control/core/view/known_tokens.h"

namespace whale::control {

class TokenKeeper {
 public:
  // The tokens that callers can show now, which count from the core's next
  // event. Until the first call, the stored list stays as it is.
  void Accept(AcceptedTokens tokens);
  // The state was replaced by one that may have another list.
  void OnNewState() { has_news_ = true; }

  // Records the tokens and the floors, decides which key signs, and adds the
  // next key when it is due. REQUIRES: the core leads.
  void Turn(const ClusterView& cluster, const std::vector<ShardMachine>& shards,
            TicketIssuer* issuer, StateWriter* state);

  // Returns the generation for a ticket of that token. kUnavailable: the token
  // is so new that the caller has to try again. REQUIRES: a state is stored.
  absl::StatusOr<uint32_t> GenerationFor(uint64_t fingerprint,
                                         const ClusterView& cluster) const;

 private:
  int64_t KeyLifeNs(const ClusterView& cluster) const;

  std::optional<AcceptedTokens> tokens_;
  bool has_news_ = false;  // the wanted state may differ from `tokens_`
  std::optional<int64_t> generation_began_ns_;
  bool has_added_key_ = false;
};

// Returns an empty text unless a revocation waits for a member that is away.
std::string WhyRevocationWaits(const ClusterView& cluster);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_TOKEN_KEEPER_H_
