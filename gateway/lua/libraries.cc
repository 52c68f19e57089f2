// Lua's libraries string, table, math and bit, with their checks.
#include "gateway/lua/libraries.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string_view>

#include "gateway/lua/pattern_trial.h"

extern "C" {
#include <lua-bitop.h>
}

namespace whale::gateway::lua {
namespace {

// ---------------------------------------------------------------------- string

// Returns the number of matches, or raises an error if Lua's own matcher would
// take too long or recurse too deeply.
size_t TryPattern(lua_State* state, const PatternSearch& search) {
  Draft* const draft = ContextOf(state).draft;
  const PatternTrial trial =
      RunPatternTrial(search, [draft] { return draft->CheckTime(); });
  if (trial.is_too_deep) {
    draft->Fail(
        "ERR the script has reached its recursion limit (pattern too complex); "
        "nothing was written");
  }
  CheckTime(state);
  return trial.matches;
}

// The subject from the position that argument 3 names.
PatternSearch SearchFromPosition(lua_State* state) {
  const std::string_view subject = CheckText(state, 1);
  const auto size = static_cast<lua_Integer>(subject.size());
  lua_Integer start = luaL_optinteger(state, 3, 1);
  if (start < 0) start += size + 1;
  return {.subject = subject,
          .pattern = CheckText(state, 2),
          .start = static_cast<size_t>(
              std::clamp<lua_Integer>(start, 1, size + 1) - 1)};
}

int GuardedFind(lua_State* state) {
  PatternSearch search = SearchFromPosition(state);
  // Lua ends a pattern at its first zero byte.
  const std::string_view pattern =
      search.pattern.substr(0, search.pattern.find('\0'));
  search.is_plain =
      lua_toboolean(state, 4) != 0 ||
      pattern.find_first_of("^$*+?.([%-") == std::string_view::npos;
  TryPattern(state, search);
  return CallOriginal(state);
}

int GuardedMatch(lua_State* state) {
  TryPattern(state, SearchFromPosition(state));
  return CallOriginal(state);
}

int GuardedMatchAll(lua_State* state) {
  TryPattern(state, {.subject = CheckText(state, 1),
                     .pattern = CheckText(state, 2),
                     .max_matches = SIZE_MAX,
                     .may_anchor = false});
  return CallOriginal(state);
}

int GuardedSubstitute(lua_State* state) {
  const int max_matches = luaL_optint(state, 4, INT32_MAX);
  const size_t matches = TryPattern(
      state, {.subject = CheckText(state, 1),
              .pattern = CheckText(state, 2),
              .max_matches = static_cast<size_t>(std::max(max_matches, 0))});
  if (lua_type(state, 3) == LUA_TSTRING) {
    CheckFreeBytes(state, static_cast<double>(matches) *
                              static_cast<double>(lua_objlen(state, 3)));
  }
  return CallOriginal(state);
}

int GuardedRepeat(lua_State* state) {
  const std::string_view text = CheckText(state, 1);
  const lua_Number count = luaL_checknumber(state, 2);
  if (text.empty() || count < 1 || std::isnan(count)) {
    lua_pushliteral(state, "");
    return 1;
  }
  CheckFreeBytes(state, static_cast<double>(text.size()) * count);
  return CallOriginal(state);
}

// ----------------------------------------------------------------------- table

// A sparse table may have any length, and insert takes any position. The
// elements that are moved count as if each were there.
void CheckShift(lua_State* state) {
  constexpr double kElementBytes = 16;
  luaL_checktype(state, 1, LUA_TTABLE);
  const double moved =
      static_cast<double>(lua_objlen(state, 1)) - luaL_checkint(state, 2);
  CheckFreeBytes(state, moved * kElementBytes);
}

int GuardedInsert(lua_State* state) {
  CheckWritable(state, 1);
  if (lua_gettop(state) == 3) CheckShift(state);
  return CallOriginal(state);
}

int GuardedRemove(lua_State* state) {
  if (!lua_isnoneornil(state, 2)) CheckShift(state);
  return CallOriginal(state);
}

// With a function to call, the hook sees each comparison.
int GuardedSort(lua_State* state) {
  if (lua_isnoneornil(state, 2)) {
    lua_settop(state, 1);
    lua_pushcfunction(state, [](lua_State* comparing) {
      lua_pushboolean(comparing, lua_lessthan(comparing, 1, 2));
      return 1;
    });
  }
  return CallOriginal(state);
}

// ------------------------------------------------------------------- math, bit

// The originals share the generator of the process.
int Random(lua_State* state) {
  std::optional<Prng>& random = ContextOf(state).random;
  if (!random) random.emplace(ContextOf(state).draft->random().Next());
  const int arguments = lua_gettop(state);
  if (arguments > 2) return luaL_error(state, "wrong number of arguments");
  lua_Number number = random->NextDouble();
  if (arguments > 0) {
    const lua_Number min = arguments == 2 ? luaL_checkint(state, 1) : 1;
    const lua_Number max = luaL_checkint(state, arguments);
    luaL_argcheck(state, min <= max, arguments, "interval is empty");
    number = std::floor(number * (max - min + 1)) + min;
  }
  lua_pushnumber(state, number);
  return 1;
}

int SeedRandom(lua_State* state) {
  ContextOf(state).random.emplace(luaL_checkinteger(state, 1));
  return 0;
}

// The original writes outside its buffer for -2^31 digits.
int GuardedToHex(lua_State* state) {
  if (!lua_isnone(state, 2)) {
    const lua_Number digits = luaL_checknumber(state, 2);
    lua_pushnumber(state,
                   std::isnan(digits) ? 8 : std::clamp(digits, -8.0, 8.0));
    lua_replace(state, 2);
  }
  return CallOriginal(state);
}

}  // namespace

void PushStringLibrary(lua_State* state) {
  OpenLibrary(state, &luaopen_string);
  Wrap(state, "find", &GuardedFind);
  Wrap(state, "match", &GuardedMatch);
  Wrap(state, "gmatch", &GuardedMatchAll);
  Wrap(state, "gfind", &GuardedMatchAll);
  Wrap(state, "gsub", &GuardedSubstitute);
  Wrap(state, "rep", &GuardedRepeat);
}

void PushTableLibrary(lua_State* state) {
  OpenLibrary(state, &luaopen_table);
  Wrap(state, "foreach", &GuardedRead);
  Wrap(state, "insert", &GuardedInsert);
  Wrap(state, "remove", &GuardedRemove);
  Wrap(state, "sort", &GuardedSort);
}

void PushMathLibrary(lua_State* state) {
  OpenLibrary(state, &luaopen_math);
  constexpr luaL_Reg kOwn[] = {
      {"random", &Random}, {"randomseed", &SeedRandom}, {nullptr, nullptr}};
  luaL_register(state, nullptr, kOwn);
}

void PushBitLibrary(lua_State* state) {
  OpenLibrary(state, &luaopen_bit);
  Wrap(state, "tohex", &GuardedToHex);
}

}  // namespace whale::gateway::lua
