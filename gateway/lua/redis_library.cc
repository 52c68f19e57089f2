// The library `redis`, through which scripts run commands.
#include <charconv>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gateway/call/arguments.h"
#include "gateway/call/command_step.h"
#include "gateway/lua/conversions.h"
#include "gateway/lua/libraries.h"
#include "gateway/protocol/command.h"

namespace whale::gateway::lua {
namespace {

// Of one run. The rest is dropped.
constexpr size_t kMaxLogLines = 16;
constexpr size_t kMaxLogLineBytes = 1024;

// Lua's own conversion of numbers keeps only 14 digits.
void ReplaceNumberByText(lua_State* state, int index) {
  char text[32];
  const char* const end =
      std::to_chars(text, text + sizeof(text), lua_tonumber(state, index),
                    std::chars_format::general, 17)
          .ptr;
  lua_pushlstring(state, text, end - text);
  lua_replace(state, index);
}

// Returns false if an argument is neither a string nor a number.
bool TakeWords(lua_State* state, Context& context) {
  context.words.clear();
  for (int i = 1; i <= lua_gettop(state); ++i) {
    if (lua_type(state, i) == LUA_TNUMBER) ReplaceNumberByText(state, i);
    if (lua_type(state, i) != LUA_TSTRING) return false;
    context.words.push_back(TextAt(state, i));
  }
  return true;
}

constexpr std::string_view kNotForScripts =
    "ERR This Redis command is not allowed from script";

std::string WhyUnknown(std::string_view name) {
  if (IsServerControl(name)) return std::string(kNotForScripts);
  const std::string type(MissingTypeOf(name));
  return absl::StrCat("ERR Unknown Redis command called from script",
                      type.empty() ? "" : ": Whale has no ", type);
}

bool IsForScripts(const Command& command) {
  if ((command.flags & (kScript | kAtOnce | kExclusive)) != 0) return false;
  return command.keys.first != 0 || command.name == "ping" ||
         command.name == "echo" || command.name == "select" ||
         command.name == "time";
}

// Lock libraries publish a release.
bool PublishesToNobody(const Context& context) {
  return context.words.size() == 3 &&
         absl::EqualsIgnoreCase(std::string(context.words[0]), "publish");
}

// Runs the context's words, and leaves their reply in it. Calls no Lua.
void RunWords(Context& context) {
  Reply& reply = context.command_reply;
  if (context.words.empty()) {
    return reply.Error(
        "ERR Please specify at least one argument for this redis lib call");
  }
  const Command* const command = FindCommand(context.words[0]);
  if (command == nullptr) {
    if (PublishesToNobody(context)) return reply.Integer(0);
    reply.Error(WhyUnknown(context.words[0]));
  } else if (HasWrongSize(*command, context.words.size())) {
    reply.Error("ERR Wrong number of args calling Redis command from script");
  } else if ((command->flags & kAllKeys) == kAllKeys) {
    if ((command->flags & kWrites) != 0) {
      return context.draft->Fail(kAllKeysInDraft);
    }
    RunOnDraft(*context.draft, *command, context.words, &reply);
  } else if (!IsForScripts(*command)) {
    reply.Error(kNotForScripts);
  } else if ((command->flags & kWrites) != 0 &&
             !context.invocation->may_write) {
    reply.Error("ERR Write commands are not allowed from read-only scripts.");
  } else {
    RunOnDraft(*context.draft, *command, context.words, &reply);
  }
}

// redis.pcall: an error is returned.
int TryCommand(lua_State* state) {
  Context& context = ContextOf(state);
  context.command_reply.Start(context.protocol_version);
  if (TakeWords(state, context)) {
    RunWords(context);
  } else {
    context.command_reply.Error(
        "ERR Lua redis lib command arguments must be strings or integers");
  }
  if (context.draft->has_stopped()) Abort(state);
  lua_settop(state, 0);
  std::string_view resp = context.command_reply.text();
  PushReply(state, &resp);
  return 1;
}

// redis.call: an error is raised.
int CallCommand(lua_State* state) {
  TryCommand(state);
  return ContextOf(state).command_reply.is_error() ? lua_error(state) : 1;
}

int Raise(lua_State* state, std::string_view error) {
  PushTagged(state, "err", error);
  return lua_error(state);
}

bool HasOneText(lua_State* state) {
  if (lua_gettop(state) == 1 && lua_type(state, 1) == LUA_TSTRING) return true;
  PushTagged(state, "err", "ERR wrong number or type of arguments");
  return false;
}

int StatusReply(lua_State* state) {
  if (HasOneText(state)) PushTagged(state, "ok", TextAt(state, 1));
  return 1;
}

// A single word is taken as the message, not as the code.
int ErrorReply(lua_State* state) {
  if (!HasOneText(state)) return 1;
  std::string_view message = TextAt(state, 1);
  if (message.starts_with('-')) message.remove_prefix(1);
  std::string& text = ContextOf(state).text;
  text = message.find(' ') == std::string_view::npos ? "ERR " : "";
  PushTagged(state, "err", text.append(message));
  return 1;
}

int HashText(lua_State* state) {
  if (lua_gettop(state) != 1)
    return Raise(state, "ERR wrong number of arguments");
  const std::string_view input = lua_isstring(state, 1) ? TextAt(state, 1) : "";
  std::string& text = ContextOf(state).text;
  text = Sha1Hex(input);
  PushText(state, text);
  return 1;
}

int WriteLog(lua_State* state) {
  if (lua_gettop(state) < 2) {
    return Raise(state, "ERR redis.log() requires two arguments or more.");
  }
  if (!lua_isnumber(state, 1)) {
    return Raise(state, "ERR First argument must be a number (log level).");
  }
  constexpr Severity kSeverities[] = {Severity::kDebug, Severity::kDebug,
                                      Severity::kInfo, Severity::kWarning};
  const lua_Integer level = lua_tointeger(state, 1);
  if (level < 0 || level >= std::ssize(kSeverities)) {
    return Raise(state, "ERR Invalid debug level.");
  }
  Context& context = ContextOf(state);
  context.text.clear();
  for (int i = 2;
       i <= lua_gettop(state) && context.text.size() < kMaxLogLineBytes; ++i) {
    if (!lua_isstring(state, i)) continue;
    if (i > 2) context.text.push_back(' ');
    context.text.append(
        TextAt(state, i).substr(0, kMaxLogLineBytes - context.text.size()));
  }
  auto& log = context.draft->effects().log;
  if (log.size() < kMaxLogLines)
    log.emplace_back(kSeverities[level], context.text);
  return 0;
}

int SetProtocol(lua_State* state) {
  if (lua_gettop(state) != 1) {
    return Raise(state, "ERR redis.setresp() requires one argument.");
  }
  const lua_Integer version = lua_tointeger(state, 1);
  if (version != 2 && version != 3) {
    return Raise(state, "ERR RESP version must be 2 or 3.");
  }
  ContextOf(state).protocol_version = static_cast<int>(version);
  return 0;
}

// Old scripts call it first. Effects are always what is replicated.
int ReplicateCommands(lua_State* state) {
  lua_pushboolean(state, 1);
  return 1;
}

// Replicas never differ here, so all writes are replicated whatever it says.
int SetReplication(lua_State* state) {
  if (lua_gettop(state) != 1) {
    return Raise(state, "ERR redis.set_repl() requires one argument.");
  }
  if ((lua_tointeger(state, 1) & ~3) == 0) return 0;
  return Raise(state,
               "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, "
               "REPL_ALL or REPL_NONE.");
}

// redis.breakpoint and redis.debug, which do nothing outside a debugger.
int IgnoreDebugging(lua_State*) { return 0; }

}  // namespace

void PushRedisLibrary(lua_State* state) {
  constexpr luaL_Reg kFunctions[] = {
      {"call", &CallCommand},        {"pcall", &TryCommand},
      {"error_reply", &ErrorReply},  {"status_reply", &StatusReply},
      {"sha1hex", &HashText},        {"log", &WriteLog},
      {"setresp", &SetProtocol},     {"replicate_commands", &ReplicateCommands},
      {"set_repl", &SetReplication}, {"breakpoint", &IgnoreDebugging},
      {"debug", &IgnoreDebugging},   {nullptr, nullptr}};
  constexpr std::pair<const char*, int> kNumbers[] = {
      {"LOG_DEBUG", 0},  {"LOG_VERBOSE", 1},
      {"LOG_NOTICE", 2}, {"LOG_WARNING", 3},
      {"REPL_NONE", 0},  {"REPL_AOF", 1},
      {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
      {"REPL_ALL", 3},   {"REDIS_VERSION_NUM", 0x07000f}};
  lua_newtable(state);
  luaL_register(state, nullptr, kFunctions);
  for (const auto& [name, number] : kNumbers) {
    lua_pushinteger(state, number);
    lua_setfield(state, -2, name);
  }
  lua_pushliteral(state, "7.0.15");
  lua_setfield(state, -2, "REDIS_VERSION");
}

}  // namespace whale::gateway::lua
