// The library cjson with its checks. It allocates its buffers outside Lua, so
// their size is estimated before it runs.
#include <algorithm>
#include <climits>

#include "gateway/lua/libraries.h"

extern "C" {
#include <lua-cjson.h>
}

namespace whale::gateway::lua {
namespace {

// cjson's default. It recurses on the C stack.
constexpr int kMaxJsonDepth = 1000;
// A longer buffer is not kept for later scripts.
constexpr double kKeptJsonBytes = 64 << 10;

// cjson's functions have their settings as an upvalue.
int CallJson(lua_State* state) {
  Context& context = ContextOf(state);
  lua_pushvalue(state, lua_upvalueindex(1));
  lua_insert(state, 1);
  context.json_budget.emplace(context.draft->facts().script_timeout);
  const int error = lua_pcall(state, lua_gettop(state) - 1, LUA_MULTRET, 0);
  context.json_budget.reset();
  CheckFreeBytes(state, 0);
  return error == 0 ? lua_gettop(state) : lua_error(state);
}

// Adds about the length of the text for the value at the top. A table may be
// reached on many paths, so this can take as long as the limits allow.
void AddEncodedBytes(lua_State* state, int depth, double* bytes) {
  constexpr double kScalarBytes = 8;
  *bytes += kScalarBytes;
  if (lua_type(state, -1) == LUA_TSTRING) {
    for (const unsigned char c : TextAt(state, -1)) {
      *bytes += c < ' ' || c == 0x7f ? 6 : 1;
    }
    CheckFreeBytes(state, *bytes);
  }
  if (!lua_istable(state, -1)) return;
  if (depth > kMaxJsonDepth) {
    luaL_error(state, "Cannot serialise, excessive nesting (%d)", depth);
  }
  luaL_checkstack(state, 4, "JSON");
  double count = 0;
  double max_index = 0;
  for (lua_pushnil(state); lua_next(state, -2) != 0; ++count) {
    AddEncodedBytes(state, depth + 1, bytes);
    lua_pop(state, 1);
    if (lua_type(state, -1) == LUA_TNUMBER) {
      max_index = std::max(max_index, lua_tonumber(state, -1));
    } else if (lua_type(state, -1) == LUA_TSTRING) {
      AddEncodedBytes(state, depth + 1, bytes);
    }
  }
  const double length =
      std::min(max_index, count * ContextOf(state).max_sparseness);
  *bytes += std::max(length - count, 0.0) * kScalarBytes;
  CheckFreeBytes(state, *bytes);
}

int Encode(lua_State* state) {
  double bytes = 0;
  if (lua_gettop(state) == 1) AddEncodedBytes(state, 1, &bytes);
  if (bytes > kKeptJsonBytes) ContextOf(state).is_tainted = true;
  return CallJson(state);
}

int Decode(lua_State* state) {
  constexpr double kTableBytes = 64;
  constexpr double kValueBytes = 32;
  double bytes = 0;
  for (const char c : CheckText(state, 1)) {
    bytes += c == '[' || c == '{' ? kTableBytes : c == ',' ? kValueBytes : 2;
  }
  CheckFreeBytes(state, bytes);
  return CallJson(state);
}

int Configure(lua_State* state) {
  if (lua_gettop(state) > 0) ContextOf(state).is_tainted = true;
  return CallJson(state);
}

int ConfigureDepth(lua_State* state) {
  const lua_Number depth = luaL_optnumber(state, 1, 1);
  luaL_argcheck(state, depth >= 1 && depth <= kMaxJsonDepth, 1,
                "expected 1 to 1000");
  return Configure(state);
}

// CONVERT, RATIO, SAFE. With a ratio of 0, no array is too sparse.
int ConfigureSparseArrays(lua_State* state) {
  const int ratio = luaL_optint(state, 2, 1);
  double& max = ContextOf(state).max_sparseness;
  max = std::max<double>(
      max, std::max(ratio == 0 ? INT_MAX : ratio, luaL_optint(state, 3, 0)));
  return Configure(state);
}

}  // namespace

void PushJsonLibrary(lua_State* state) {
  OpenLibrary(state, &luaopen_cjson);
  Wrap(state, "encode", &Encode);
  Wrap(state, "decode", &Decode);
  Wrap(state, "encode_max_depth", &ConfigureDepth);
  Wrap(state, "decode_max_depth", &ConfigureDepth);
  Wrap(state, "encode_sparse_array", &ConfigureSparseArrays);
  for (const char* const name :
       {"encode_number_precision", "encode_keep_buffer",
        "encode_invalid_numbers", "decode_invalid_numbers"}) {
    Wrap(state, name, &Configure);
  }
  // It would return an instance without these checks.
  lua_pushnil(state);
  lua_setfield(state, -2, "new");
}

}  // namespace whale::gateway::lua
