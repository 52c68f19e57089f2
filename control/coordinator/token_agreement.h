// Finds out whether all coordinators accept the same tokens.
//
// Each has a file of its own, so a token that is revoked only at the leader
// works again after a failover. Servers ask every coordinator for a digest of
// its tokens, and report the digests to the leader.
//
// Thread-safety: any thread.
#ifndef WHALE_CONTROL_COORDINATOR_TOKEN_AGREEMENT_H_
#define WHALE_CONTROL_COORDINATOR_TOKEN_AGREEMENT_H_

#include <cstdint>
#include <string_view>

#include "control/core/view/known_tokens.h"
#include "control/rpc/token_source.h"
#include "proto/control.pb.h"

namespace whale::control {

// Of the tokens and their roles, but not of the file's order or comments.
// Releases compare it with each other, so it never changes. `source` is null
// for a coordinator without tokens.
uint64_t TokensDigest(TokenSource* source);

// Identifies a token in the store, so it never changes. Never kNoToken.
uint64_t TokenFingerprint(std::string_view token);

// The current list, as the core needs it. `source` is as above.
AcceptedTokens AcceptedTokensOf(TokenSource* source);

// Warns if a running server sees a difference. Removes all digests, because a
// reader of the status could test guessed tokens against them.
void JudgeTokenAgreement(proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_COORDINATOR_TOKEN_AGREEMENT_H_
