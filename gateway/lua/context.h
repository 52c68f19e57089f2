// What the C functions of a Lua state share while a script runs.
//
// Lua raises errors by longjmp, which runs no destructor. So no function in
// this directory may have a local variable that owns memory while it calls Lua.
// Buffers live in the context instead.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_LUA_CONTEXT_H_
#define WHALE_GATEWAY_LUA_CONTEXT_H_

#include <cstddef>
#include <cstdint>
#include <lua.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/prng.h"
#include "gateway/draft/cpu_budget.h"
#include "gateway/draft/draft.h"
#include "gateway/lua/invocation.h"
#include "gateway/protocol/reply.h"

namespace whale::gateway::lua {

struct Context {
  lua_State* state = nullptr;
  // Null while the state is built or closed. There are no limits then.
  Draft* draft = nullptr;
  const Invocation* invocation = nullptr;
  Reply* reply = nullptr;
  int protocol_version = 2;  // by redis.setresp
  int error_line = 0;
  std::optional<Prng> random;  // seeded at its first use
  // The run has left a trace, so the state must not be used again.
  bool is_tainted = false;
  // cjson writes the gaps of an array if it is at most so many times as long
  // as it has elements.
  double max_sparseness = 10;

  size_t used_bytes = 0;
  uint32_t blocks = 0;  // small ones that were allocated
  size_t max_bytes = 0;
  size_t collect_at_bytes = 0;
  // While cjson runs, which would leak its buffer if an allocation failed. The
  // allocator then refuses only when this further budget is spent, too.
  std::optional<CpuBudget> json_budget;

  std::vector<std::string_view> words;  // of redis.call
  Reply command_reply;
  std::string text;
};

// The name of each chunk, as errors show it after the "@".
inline constexpr char kChunkName[] = "@user_script";

Context& ContextOf(lua_State* state);

// Raises an error that ends the script. REQUIRES: the draft has stopped.
[[noreturn]] void Abort(lua_State* state);
// These end the script if the draft has stopped, or now reaches the limit.
void CheckTime(lua_State* state);
void CheckFreeBytes(lua_State* state, double bytes);
// Stops the draft at its memory limit.
void FailForMemory(Draft* draft);
// After a protected call has failed with the error at the top. Ends the script
// if that was a limit, which no script may catch.
void AbortIfAtLimit(lua_State* state);

// Compiles source text, but no bytecode. Otherwise as luaL_loadbuffer.
int LoadText(lua_State* state, std::string_view text);

// REQUIRES: the value is a string or a number.
inline std::string_view TextAt(lua_State* state, int index) {
  size_t size = 0;
  const char* const data = lua_tolstring(state, index, &size);
  return {data, size};
}
inline std::string_view CheckText(lua_State* state, int argument) {
  luaL_checkstring(state, argument);
  return TextAt(state, argument);
}
inline void PushText(lua_State* state, std::string_view text) {
  lua_pushlstring(state, text.data(), text.size());
}
// Pushes a field of the table at the top, without metamethods, and returns true
// if it has this type. Otherwise pushes nothing.
bool PushField(lua_State* state, const char* name, int type);

// Replaces a function of the table at the top by `wrapper`, whose first upvalue
// is the original.
void Wrap(lua_State* state, const char* name, lua_CFunction wrapper);
// For wrappers of functions that have no upvalues themselves.
inline int CallOriginal(lua_State* state) {
  return lua_tocfunction(state, lua_upvalueindex(1))(state);
}

}  // namespace whale::gateway::lua

#endif  // WHALE_GATEWAY_LUA_CONTEXT_H_
