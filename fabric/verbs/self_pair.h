// Two queue pairs of one NIC that are connected to each other, to try what the
// NIC really does before it is trusted with data.
//
// Thread-safety: none. It uses no queue of the caller's.
#ifndef WHALE_FABRIC_VERBS_SELF_PAIR_H_
#define WHALE_FABRIC_VERBS_SELF_PAIR_H_

#include <infiniband/verbs.h>

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fabric/verbs/handles.h"
#include "fabric/verbs/queue_pair.h"
#include "fabric/verbs/verbs_fabric.h"

namespace whale::fabric::verbs {

class SelfPair {
 public:
  static absl::StatusOr<SelfPair> Connect(ibv_context* context,
                                          QueuePairConfig config,
                                          const VerbsOptions& options);

  // Posts a WRITE or READ, and waits for its completion.
  absl::StatusOr<ibv_wc_status> Do(ibv_wr_opcode opcode, const ibv_sge& local,
                                   const std::byte* remote,
                                   uint32_t remote_key);

 private:
  CompletionQueueHandle completions_;
  QueuePairHandle sender_;
  QueuePairHandle owner_;
};

// Some NICs let every queue pair serve one-sided requests, whatever rights it
// was given. kFailedPrecondition if one of `config`, which gives none, does.
absl::Status CheckThatRightsHold(ibv_context* context,
                                 const QueuePairConfig& config,
                                 const VerbsOptions& options);

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_SELF_PAIR_H_
