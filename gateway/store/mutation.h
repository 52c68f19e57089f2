// What a whale::Mutation does to a key, for the commands that are one.
//
// Such a command states its conditions once, in the mutation. If the store
// carries it out, it takes one request, and many gateways can change the key
// without disturbing each other. On a draft, ApplyMutation does the same.
//
// Thread-safety: functions without state.
#ifndef WHALE_GATEWAY_STORE_MUTATION_H_
#define WHALE_GATEWAY_STORE_MUTATION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "gateway/protocol/reply.h"
#include "gateway/store/entry.h"
#include "whale/client.h"

namespace whale::gateway {

struct Outcome {
  // False: a condition is not met, or there is no key to delete or give a TTL.
  bool is_done = false;
  int64_t number = 0;  // as in WriteResult
  // With `return_old`, also if nothing was done.
  std::optional<std::string> old_value = std::nullopt;
  std::string_view error = {};  // for the client; nothing was done
};

// Returns true if the effect is the same whatever the key has.
inline bool Overwrites(const Mutation& mutation) {
  const WriteOptions& options = mutation.options;
  return mutation.type == MutationType::kPut && !mutation.if_version &&
         !options.if_absent && !options.if_present && !options.if_value &&
         !options.return_old && !options.keep_lifetime;
}

// Returns true if its outcome or effect depends on the key's value, and not
// only on the key's head.
inline bool NeedsValue(const Mutation& mutation) {
  return mutation.options.if_value || mutation.options.return_old ||
         (mutation.type != MutationType::kPut &&
          mutation.type != MutationType::kDelete);
}

// The store takes no TTL that is over. ApplyMutation deletes the key then.
inline bool SuitsStore(const Mutation& mutation) {
  return mutation.options.lifetime > absl::ZeroDuration();
}

// Of `if_version`, only whether it is 0 counts. Increments and appends keep the
// TTL.
Outcome ApplyMutation(const Mutation& mutation, Entry& entry);

inline bool DependsOnKey(const absl::Status& status) {
  return absl::IsNotFound(status) || absl::IsFailedPrecondition(status) ||
         absl::IsOutOfRange(status);
}
// Returns the outcome of a mutation that the store has not carried out because
// of what the key has. Returns nullopt if only a read of the key can tell it.
std::optional<Outcome> OutcomeOfRefusal(const Mutation& mutation,
                                        const absl::Status& status);

// The forms of reply to an outcome that is no error.
using ReplyForm = void (*)(const Outcome& outcome, Reply* reply);
void ReplyOkIfDone(const Outcome& outcome, Reply* reply);
void ReplyWhetherDone(const Outcome& outcome, Reply* reply);
void ReplyNumber(const Outcome& outcome, Reply* reply);
void ReplyOldValue(const Outcome& outcome, Reply* reply);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_MUTATION_H_
