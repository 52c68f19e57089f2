// The libraries that scripts get. Each function pushes one library's table.
//
// A hook cannot interrupt a C function. So each function that could run long,
// recurse deeply or allocate outside Lua is checked before it starts.
#ifndef WHALE_GATEWAY_LUA_LIBRARIES_H_
#define WHALE_GATEWAY_LUA_LIBRARIES_H_

#include "gateway/lua/context.h"

namespace whale::gateway::lua {

void PushBitLibrary(lua_State* state);
void PushJsonLibrary(lua_State* state);
void PushMathLibrary(lua_State* state);
void PushRedisLibrary(lua_State* state);
void PushStringLibrary(lua_State* state);
void PushTableLibrary(lua_State* state);

// Gives a new state its read-only globals. Pushes the table behind them.
void OpenSandbox(lua_State* state);
// Raises an error if the argument is one of the sandbox's read-only tables.
void CheckWritable(lua_State* state, int argument);
// Wraps a function that reads the table in argument 1 without metamethods, and
// does not return it. It then sees the contents of a read-only table.
int GuardedRead(lua_State* state);
// Pushes the result of a function such as luaopen_math.
void OpenLibrary(lua_State* state, lua_CFunction open);

}  // namespace whale::gateway::lua

#endif  // WHALE_GATEWAY_LUA_LIBRARIES_H_
