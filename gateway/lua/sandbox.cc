// The globals of scripts: read-only, and without files, processes or modules.
//
// A read-only table is an empty proxy whose metatable leads to the real one.
#include <cstdint>
#include <string_view>

#include "gateway/lua/libraries.h"

namespace whale::gateway::lua {
namespace {

// Of Lua's base library. The others reach files, bytecode, environments of
// other functions, finalizers or coroutines.
constexpr const char* kBaseNames[] = {
    "_VERSION",     "assert",   "error",    "getmetatable", "ipairs",
    "next",         "rawequal", "rawget",   "rawset",       "select",
    "setmetatable", "tonumber", "tostring", "type",         "unpack"};

int RefuseWrite(lua_State* state) {
  return luaL_error(state, "Attempt to modify a readonly table");
}

int RefuseGlobal(lua_State* state) {
  return luaL_error(
      state, "Script attempted to access nonexistent global variable '%s'",
      lua_isstring(state, 2) ? lua_tostring(state, 2) : "?");
}

// Replaces the table at the top by a proxy, whose metatable is hidden behind
// the value at `mask`.
void MakeReadOnly(lua_State* state, int mask) {
  lua_newtable(state);
  lua_newtable(state);
  lua_pushvalue(state, -3);
  lua_setfield(state, -2, "__index");
  lua_pushcfunction(state, &RefuseWrite);
  lua_setfield(state, -2, "__newindex");
  lua_pushvalue(state, mask);
  lua_setfield(state, -2, "__metatable");
  lua_setmetatable(state, -2);
  lua_replace(state, -2);
}

bool IsReadOnly(lua_State* state, int argument) {
  if (luaL_getmetafield(state, argument, "__newindex") == 0) return false;
  const bool refuses = lua_tocfunction(state, -1) == &RefuseWrite;
  lua_pop(state, 1);
  return refuses;
}

int GuardedWrite(lua_State* state) {
  CheckWritable(state, 1);
  return CallOriginal(state);
}

// Its upvalue is the guarded next.
int Pairs(lua_State* state) {
  luaL_checktype(state, 1, LUA_TTABLE);
  lua_pushvalue(state, lua_upvalueindex(1));
  lua_pushvalue(state, 1);
  lua_pushnil(state);
  return 3;
}

// The original overflows for a large range.
int GuardedUnpack(lua_State* state) {
  luaL_checktype(state, 1, LUA_TTABLE);
  const int64_t first = luaL_optint(state, 2, 1);
  const int64_t last =
      luaL_optint(state, 3, static_cast<int>(lua_objlen(state, 1)));
  if (last - first >= LUAI_MAXCSTACK) {
    return luaL_error(state, "too many results to unpack");
  }
  return CallOriginal(state);
}

int ResultsOfProtectedCall(lua_State* state, bool is_ok) {
  lua_pushboolean(state, is_ok ? 1 : 0);
  lua_insert(state, 1);
  return lua_gettop(state);
}

// As in Redis, the error of a command arrives as its text.
int ProtectedCall(lua_State* state) {
  luaL_checkany(state, 1);
  const bool is_ok =
      lua_pcall(state, lua_gettop(state) - 1, LUA_MULTRET, 0) == 0;
  if (!is_ok) {
    AbortIfAtLimit(state);
    if (lua_istable(state, -1) && PushField(state, "err", LUA_TSTRING)) {
      lua_replace(state, -2);
    }
  }
  return ResultsOfProtectedCall(state, is_ok);
}

// The handler runs after the stack is unwound. Lua's own xpcall would run it
// within the hook that has raised the error, where no time limit applies.
int ProtectedCallWithHandler(lua_State* state) {
  luaL_checkany(state, 2);
  lua_settop(state, 2);
  lua_insert(state, 1);
  const bool is_ok = lua_pcall(state, 0, LUA_MULTRET, 0) == 0;
  if (is_ok) {
    lua_remove(state, 1);
  } else {
    AbortIfAtLimit(state);
    if (lua_pcall(state, 1, 1, 0) != 0) AbortIfAtLimit(state);
  }
  return ResultsOfProtectedCall(state, is_ok);
}

int LoadString(lua_State* state) {
  if (LoadText(state, CheckText(state, 1)) == 0) return 1;
  AbortIfAtLimit(state);
  lua_pushnil(state);
  lua_insert(state, -2);
  return 2;
}

// The collector's settings would outlast the script, so they are ignored.
int CollectGarbage(lua_State* state) {
  const std::string_view option = luaL_optstring(state, 1, "collect");
  if (option == "collect") lua_gc(state, LUA_GCCOLLECT, 0);
  lua_pushnumber(state, option == "count" ? lua_gc(state, LUA_GCCOUNT, 0) : 0);
  return 1;
}

void PushBaseLibrary(lua_State* state) {
  OpenLibrary(state, &luaopen_base);
  lua_pop(state, 1);
  lua_newtable(state);
  for (const char* const name : kBaseNames) {
    lua_getglobal(state, name);
    lua_setfield(state, -2, name);
  }
  Wrap(state, "rawget", &GuardedRead);
  Wrap(state, "next", &GuardedRead);
  lua_getfield(state, -1, "next");
  lua_pushcclosure(state, &Pairs, 1);
  lua_setfield(state, -2, "pairs");
  Wrap(state, "rawset", &GuardedWrite);
  Wrap(state, "setmetatable", &GuardedWrite);
  Wrap(state, "unpack", &GuardedUnpack);
  constexpr luaL_Reg kOwn[] = {{"collectgarbage", &CollectGarbage},
                               {"loadstring", &LoadString},
                               {"pcall", &ProtectedCall},
                               {"xpcall", &ProtectedCallWithHandler},
                               {nullptr, nullptr}};
  luaL_register(state, nullptr, kOwn);
}

// Pushes an empty read-only table that is its own mask.
int PushMask(lua_State* state) {
  lua_newtable(state);
  const int mask = lua_gettop(state);
  lua_newtable(state);
  MakeReadOnly(state, mask);
  lua_getmetatable(state, -1);
  lua_setmetatable(state, mask);
  lua_pop(state, 1);
  return mask;
}

}  // namespace

void OpenLibrary(lua_State* state, lua_CFunction open) {
  lua_pushcfunction(state, open);
  lua_call(state, 0, 1);
}

void CheckWritable(lua_State* state, int argument) {
  if (IsReadOnly(state, argument)) RefuseWrite(state);
}

int GuardedRead(lua_State* state) {
  if (IsReadOnly(state, 1)) {
    luaL_getmetafield(state, 1, "__index");
    lua_replace(state, 1);
  }
  return CallOriginal(state);
}

void OpenSandbox(lua_State* state) {
  const int mask = PushMask(state);
  PushBaseLibrary(state);
  const int globals = lua_gettop(state);
  constexpr struct {
    const char* name;
    void (*push)(lua_State* state);
  } kLibraries[] = {
      {"bit", &PushBitLibrary},       {"cjson", &PushJsonLibrary},
      {"math", &PushMathLibrary},     {"redis", &PushRedisLibrary},
      {"string", &PushStringLibrary}, {"table", &PushTableLibrary}};
  for (const auto& library : kLibraries) {
    library.push(state);
    MakeReadOnly(state, mask);
    lua_setfield(state, globals, library.name);
  }
  // Valkey's name for it.
  lua_getfield(state, globals, "redis");
  lua_setfield(state, globals, "server");
  // The metatable of all strings leads to the real string library.
  lua_pushliteral(state, "");
  lua_getmetatable(state, -1);
  lua_pushvalue(state, mask);
  lua_setfield(state, -2, "__metatable");
  lua_pop(state, 2);

  lua_newtable(state);
  lua_pushcfunction(state, &RefuseGlobal);
  lua_setfield(state, -2, "__index");
  lua_setmetatable(state, globals);
  lua_pushvalue(state, globals);
  MakeReadOnly(state, mask);
  lua_pushvalue(state, -1);
  lua_setfield(state, globals, "_G");
  lua_replace(state, LUA_GLOBALSINDEX);
  lua_remove(state, mask);
}

}  // namespace whale::gateway::lua
