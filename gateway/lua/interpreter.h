// Runs Lua 5.1 scripts on a draft, as Redis 7.0 does.
//
// Each thread keeps one Lua state with its compiled scripts. Nothing that a
// script can reach in it is writable, so nothing passes from one run to the
// next. A script that reaches a limit stops the draft, and cannot catch that.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_GATEWAY_LUA_INTERPRETER_H_
#define WHALE_GATEWAY_LUA_INTERPRETER_H_

#include "gateway/draft/draft.h"
#include "gateway/lua/invocation.h"
#include "gateway/protocol/reply.h"
#include "gateway/state/script_cache.h"

namespace whale::gateway::lua {

// Returns false if the draft has stopped, or `reply` has the compiler's error.
bool Compile(const Script& script, Draft& draft, Reply* reply);
// Writes the script's result or error to `reply`, unless the draft stops.
void Run(const Invocation& invocation, Draft& draft, Reply* reply);

}  // namespace whale::gateway::lua

#endif  // WHALE_GATEWAY_LUA_INTERPRETER_H_
