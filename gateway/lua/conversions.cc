#include "gateway/lua/conversions.h"

#include <cstdint>

#include "gateway/protocol/numbers.h"

namespace whale::gateway::lua {
namespace {

constexpr int kMaxReplyDepth = 128;

// As x86 converts it, on which Redis's scripts have come to rely.
int64_t ToInteger(lua_Number number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<int64_t>(number)
                                              : INT64_MIN;
}

void PopElement(lua_State* state, int depth);

// The table at the top is the field "map" or "set" of a result.
void AddPairs(lua_State* state, bool is_map, int depth) {
  size_t count = 0;
  for (lua_pushnil(state); lua_next(state, -2) != 0; lua_pop(state, 1)) ++count;
  Reply& reply = *ContextOf(state).reply;
  is_map ? reply.Map(count) : reply.Set(count);
  for (lua_pushnil(state); lua_next(state, -2) != 0;) {
    lua_pushvalue(state, -2);
    PopElement(state, depth + 1);
    is_map ? PopElement(state, depth + 1) : lua_pop(state, 1);
  }
}

// {verbatim_string = {format = "txt", string = "..."}}
bool AddVerbatim(lua_State* state, Reply& reply) {
  if (!PushField(state, "verbatim_string", LUA_TTABLE) ||
      !PushField(state, "format", LUA_TSTRING)) {
    return false;
  }
  char format[] = "   ";
  TextAt(state, -1).copy(format, sizeof(format) - 1);
  lua_pop(state, 1);
  if (!PushField(state, "string", LUA_TSTRING)) return false;
  reply.Text(TextAt(state, -1), {format, sizeof(format) - 1});
  return true;
}

// An array ends before its first nil.
void AddArray(lua_State* state, int table, int depth) {
  int count = 0;
  for (;; ++count) {
    lua_rawgeti(state, table, count + 1);
    const bool is_end = lua_isnil(state, -1);
    lua_pop(state, 1);
    if (is_end) break;
  }
  ContextOf(state).reply->Array(count);
  for (int i = 1; i <= count; ++i) {
    lua_rawgeti(state, table, i);
    PopElement(state, depth + 1);
  }
}

// May leave values above the table.
void AddTable(lua_State* state, int depth) {
  Reply& reply = *ContextOf(state).reply;
  const int table = lua_gettop(state);
  if (PushField(state, "err", LUA_TSTRING)) {
    reply.ErrorElement(TextAt(state, -1));
  } else if (PushField(state, "ok", LUA_TSTRING)) {
    reply.Simple(TextAt(state, -1));
  } else if (PushField(state, "double", LUA_TNUMBER)) {
    reply.Double(lua_tonumber(state, -1));
  } else if (PushField(state, "big_number", LUA_TSTRING)) {
    reply.BigNumber(TextAt(state, -1));
  } else if (PushField(state, "map", LUA_TTABLE)) {
    AddPairs(state, /*is_map=*/true, depth);
  } else if (PushField(state, "set", LUA_TTABLE)) {
    AddPairs(state, /*is_map=*/false, depth);
  } else if (!AddVerbatim(state, reply)) {
    AddArray(state, table, depth);
  }
}

void PopElement(lua_State* state, int depth) {
  Context& context = ContextOf(state);
  Reply& reply = *context.reply;
  if (depth > kMaxReplyDepth)
    context.draft->Fail("ERR reached lua stack limit");
  context.draft->CheckReply(reply);
  CheckTime(state);
  luaL_checkstack(state, 6, "reply");
  const int below = lua_gettop(state) - 1;
  const int type = lua_type(state, -1);
  if (type == LUA_TSTRING) {
    reply.Bulk(TextAt(state, -1));
  } else if (type == LUA_TNUMBER) {
    reply.Integer(ToInteger(lua_tonumber(state, -1)));
  } else if (type == LUA_TTABLE) {
    AddTable(state, depth);
  } else if (type == LUA_TBOOLEAN && context.protocol_version == 3) {
    reply.Boolean(lua_toboolean(state, -1) != 0);
  } else if (type == LUA_TBOOLEAN && lua_toboolean(state, -1) != 0) {
    reply.Integer(1);
  } else {
    reply.Null();
  }
  lua_settop(state, below);
}

}  // namespace

void PushTagged(lua_State* state, const char* field, std::string_view text) {
  lua_createtable(state, 0, 1);
  PushText(state, text);
  lua_setfield(state, -2, field);
}

void PushReply(lua_State* state, std::string_view* resp) {
  const char type = resp->front();
  const std::string_view line = resp->substr(1, resp->find('\r') - 1);
  resp->remove_prefix(line.size() + 3);
  if (type == '+' || type == '-') {
    return PushTagged(state, type == '+' ? "ok" : "err", line);
  }
  if (type == '_') return lua_pushnil(state);
  const int64_t number = ParseInteger(line).value_or(-1);
  if (type == ':') {
    lua_pushnumber(state, static_cast<lua_Number>(number));
  } else if (number < 0) {
    lua_pushboolean(state, 0);
  } else if (type == '$') {
    PushText(state, resp->substr(0, number));
    resp->remove_prefix(number + 2);
  } else if (type == '%' || type == '~') {
    lua_createtable(state, 0, 1);
    lua_createtable(state, 0, static_cast<int>(number));
    for (int i = 0; i < number; ++i) {
      PushReply(state, resp);
      type == '%' ? PushReply(state, resp) : lua_pushboolean(state, 1);
      lua_rawset(state, -3);
    }
    lua_setfield(state, -2, type == '%' ? "map" : "set");
  } else {
    lua_createtable(state, static_cast<int>(number), 0);
    for (int i = 1; i <= number; ++i) {
      PushReply(state, resp);
      lua_rawseti(state, -2, i);
    }
  }
}

void PopToReply(lua_State* state) { PopElement(state, 0); }

}  // namespace whale::gateway::lua
