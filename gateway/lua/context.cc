#include "gateway/lua/context.h"

#include <cstdlib>

namespace whale::gateway::lua {

Context& ContextOf(lua_State* state) {
  void* context = nullptr;
  lua_getallocf(state, &context);
  return *static_cast<Context*>(context);
}

void Abort(lua_State* state) {
  lua_pushnil(state);
  lua_error(state);
  std::abort();
}

void CheckTime(lua_State* state) {
  if (!ContextOf(state).draft->CheckTime()) Abort(state);
}

void FailForMemory(Draft* draft) {
  draft->FailAtLimit(
      "ERR the script has reached its memory limit of 64 MiB; nothing was "
      "written");
}

void CheckFreeBytes(lua_State* state, double bytes) {
  Context& context = ContextOf(state);
  const auto fits = [&context, bytes] {
    return static_cast<double>(context.used_bytes) + bytes <=
           static_cast<double>(context.max_bytes);
  };
  if (!fits() && !context.draft->is_quick()) {
    lua_gc(state, LUA_GCCOLLECT, 0);
  }
  if (!fits()) FailForMemory(context.draft);
  CheckTime(state);
}

void AbortIfAtLimit(lua_State* state) {
  Draft& draft = *ContextOf(state).draft;
  // Lua tells its limits on nested calls only by their text.
  if (lua_type(state, -1) == LUA_TSTRING &&
      TextAt(state, -1).ends_with("stack overflow")) {
    draft.Fail(
        "ERR the script has reached its recursion limit (stack overflow); "
        "nothing was written");
  }
  if (draft.has_stopped()) Abort(state);
}

int LoadText(lua_State* state, std::string_view text) {
  if (text.starts_with(LUA_SIGNATURE[0])) {
    lua_pushliteral(state, "user_script: bytecode is not allowed");
    return LUA_ERRSYNTAX;
  }
  // The parser of Lua 5.1 does not protect this name from the collector.
  lua_pushstring(state, kChunkName);
  const int result =
      luaL_loadbuffer(state, text.data(), text.size(), kChunkName);
  lua_remove(state, -2);
  return result;
}

bool PushField(lua_State* state, const char* name, int type) {
  lua_pushstring(state, name);
  lua_rawget(state, -2);
  if (lua_type(state, -1) == type) return true;
  lua_pop(state, 1);
  return false;
}

void Wrap(lua_State* state, const char* name, lua_CFunction wrapper) {
  lua_getfield(state, -1, name);
  lua_pushcclosure(state, wrapper, 1);
  lua_setfield(state, -2, name);
}

}  // namespace whale::gateway::lua
