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

#include "control/rpc/token_source.h"
#include "proto/control.pb.h"

namespace whale::control {

// Of the tokens and their roles, but not of the file's order or comments.
// Releases compare it with each other, so it never changes. `source` is null
// for a coordinator without tokens.
uint64_t TokensDigest(TokenSource* source);

// Warns if a running server sees a difference. Removes all digests, because a
// reader of the status could test guessed tokens against them.
void JudgeTokenAgreement(proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_COORDINATOR_TOKEN_AGREEMENT_H_
