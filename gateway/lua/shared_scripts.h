// The scripts that gateways with --share-scripts keep in the cluster for each
// other (script_keys.h). All functions require that option.
//
// Sharing never fails a command. If the token may not write, the pools are full
// or the shard does not reply soon, the gateway logs that and continues with
// its own cache. So `done` always runs once, now or later, and has no status.
//
// Thread-safety: none. Ownership: the call lives until `done` runs; requests
// may outlive it.
#ifndef WHALE_GATEWAY_LUA_SHARED_SCRIPTS_H_
#define WHALE_GATEWAY_LUA_SHARED_SCRIPTS_H_

#include <span>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "gateway/call/call.h"

namespace whale::gateway {

// Stores a script. If its key is full, the oldest scripts there make way.
void StoreScript(Call& call, std::string_view text,
                 absl::AnyInvocable<void()> done);
// Adds the stored scripts with these SHA-1s to the gateway's cache, unless they
// are in it.
void FetchScripts(Call& call, std::span<const std::string_view> shas,
                  absl::AnyInvocable<void()> done);
void DeleteStoredScripts(Call& call, absl::AnyInvocable<void()> done);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_LUA_SHARED_SCRIPTS_H_
