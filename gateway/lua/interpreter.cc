#include "gateway/lua/interpreter.h"

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "gateway/lua/context.h"
#include "gateway/lua/conversions.h"
#include "gateway/lua/libraries.h"

namespace whale::gateway::lua {
namespace {

// That a script may allocate. A quick draft has less, because single steps on
// large strings cannot be interrupted.
constexpr size_t kMaxLuaBytes = 64 << 20;
constexpr size_t kMaxQuickLuaBytes = 1 << 20;
// A state that is larger after a run is closed, with its compiled scripts.
constexpr size_t kKeptLuaBytes = 4 << 20;
constexpr size_t kKeptTextBytes = 4096;
constexpr int kInstructionsBetweenChecks = 100;
// The allocator checks the time for a large block, and for one in so many.
constexpr size_t kLargeBlockBytes = 4096;
constexpr uint32_t kBlocksBetweenChecks = 64;

// Keys in the registry.
constexpr char kGlobalsKey[] = "whale.globals";
constexpr char kCompiledKey[] = "whale.compiled";

void OnHook(lua_State* state, lua_Debug*);

void SetHook(lua_State* state, int instructions) {
  lua_sethook(state, &OnHook, LUA_MASKCOUNT | LUA_MASKCALL, instructions);
}

void PlanCollection(Context& context) {
  context.collect_at_bytes = context.used_bytes / 2 + context.max_bytes / 2;
}

// Lua 5.1 does not collect when an allocation fails, so this does it earlier.
void OnHook(lua_State* state, lua_Debug*) {
  Context& context = ContextOf(state);
  if (context.draft == nullptr) return;
  CheckTime(state);
  if (context.used_bytes > context.collect_at_bytes) {
    lua_gc(state, LUA_GCCOLLECT, 0);
    PlanCollection(context);
  }
  if (lua_gethookcount(state) == 1) SetHook(state, kInstructionsBetweenChecks);
}

class State {
 public:
  State() : state_(lua_newstate(&Allocate, &context_)) {
    WHALE_CHECK(state_ != nullptr);
    context_.state = state_;
    const int error = lua_cpcall(state_, &Prepare, nullptr);
    WHALE_CHECK(error == 0);
    SetHook(state_, kInstructionsBetweenChecks);
  }
  ~State() { lua_close(state_); }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  void Call(lua_CFunction main, const Invocation& invocation, Draft& draft,
            Reply* reply) {
    context_.draft = &draft;
    context_.invocation = &invocation;
    context_.reply = reply;
    context_.protocol_version = 2;
    context_.error_line = 0;
    context_.random.reset();
    context_.max_bytes = context_.used_bytes +
                         (draft.is_quick() ? kMaxQuickLuaBytes : kMaxLuaBytes);
    PlanCollection(context_);
    const bool is_ok = lua_cpcall(state_, main, nullptr) == 0;
    context_.draft = nullptr;
    // Scripts' own errors are caught further in. So the machine is short of
    // memory, if it was no limit.
    if (!is_ok) FailForMemory(&draft);
    lua_settop(state_, 0);
    context_.command_reply.Start(2);
  }

  bool may_be_kept() const {
    return !context_.is_tainted && context_.used_bytes <= kKeptLuaBytes &&
           context_.text.capacity() <= kKeptTextBytes;
  }

 private:
  static int Prepare(lua_State* state) {
    OpenSandbox(state);
    lua_setfield(state, LUA_REGISTRYINDEX, kGlobalsKey);
    lua_newtable(state);
    lua_setfield(state, LUA_REGISTRYINDEX, kCompiledKey);
    return 0;
  }

  static bool MayGrow(Context& context, size_t bytes) {
    if (context.draft == nullptr) return true;
    const bool checks_time = bytes >= kLargeBlockBytes ||
                             ++context.blocks % kBlocksBetweenChecks == 0;
    if (context.json_budget) {
      if (!checks_time || !context.json_budget->IsSpent()) return true;
    } else if (context.used_bytes + bytes > context.max_bytes) {
      FailForMemory(context.draft);
    }
    if (context.used_bytes + bytes > context.collect_at_bytes) {
      SetHook(context.state, 1);
    }
    return checks_time ? context.draft->CheckTime()
                       : !context.draft->has_stopped();
  }

  static void* Allocate(void* user, void* block, size_t old_bytes,
                        size_t bytes) {
    Context& context = *static_cast<Context*>(user);
    if (bytes > old_bytes && !MayGrow(context, bytes - old_bytes)) {
      context.is_tainted = true;  // a table may be half resized
      return nullptr;
    }
    void* moved = nullptr;
    if (bytes == 0) {
      std::free(block);
    } else if ((moved = std::realloc(block, bytes)) == nullptr) {
      return nullptr;
    }
    context.used_bytes += bytes - old_bytes;
    return moved;
  }

  Context context_;
  lua_State* const state_;
};

// Pushes the script's function; or returns false, with the error as the reply.
bool PushCompiled(lua_State* state) {
  Context& context = ContextOf(state);
  const Script& script = *context.invocation->script;
  lua_getfield(state, LUA_REGISTRYINDEX, kCompiledKey);
  if (PushField(state, script.sha.c_str(), LUA_TFUNCTION)) return true;
  if (LoadText(state, script.source) != 0) {
    AbortIfAtLimit(state);
    context.text = "ERR Error compiling script (new function): ";
    context.reply->Error(context.text.append(TextAt(state, -1)));
    return false;
  }
  lua_pushvalue(state, -1);
  lua_setfield(state, -3, script.sha.c_str());
  return true;
}

void SetGlobalList(lua_State* state, const char* name,
                   std::span<const std::string_view> texts) {
  lua_getfield(state, LUA_REGISTRYINDEX, kGlobalsKey);
  lua_createtable(state, static_cast<int>(texts.size()), 0);
  int index = 0;
  for (const std::string_view text : texts) {
    PushText(state, text);
    lua_rawseti(state, -2, ++index);
  }
  lua_setfield(state, -2, name);
  lua_pop(state, 1);
}

int NoteErrorLine(lua_State* state) {
  lua_Debug frame;
  for (int level = 1; lua_getstack(state, level, &frame) != 0; ++level) {
    lua_getinfo(state, "l", &frame);
    if (frame.currentline < 0) continue;  // a C function
    ContextOf(state).error_line = frame.currentline;
    break;
  }
  return 1;
}

void ReplyScriptError(lua_State* state) {
  AbortIfAtLimit(state);
  Context& context = ContextOf(state);
  const bool has_code =
      lua_istable(state, -1) && PushField(state, "err", LUA_TSTRING);
  const std::string_view message =
      lua_isstring(state, -1) ? TextAt(state, -1) : "unknown error";
  context.reply->Error(absl::StrCat(
      has_code ? "" : "ERR ", std::string(message.substr(0, kKeptTextBytes)),
      " script: ", context.invocation->script->sha, ", on ", kChunkName, ":",
      context.error_line, "."));
}

int CompileMain(lua_State* state) {
  PushCompiled(state);
  return 0;
}

int RunMain(lua_State* state) {
  const Invocation& invocation = *ContextOf(state).invocation;
  lua_pushcfunction(state, &NoteErrorLine);
  const int handler = lua_gettop(state);
  if (!PushCompiled(state)) return 0;
  SetGlobalList(state, "KEYS", invocation.keys);
  SetGlobalList(state, "ARGV", invocation.arguments);
  if (lua_pcall(state, 0, 1, handler) == 0) {
    PopToReply(state);
  } else {
    ReplyScriptError(state);
  }
  return 0;
}

void CallInState(lua_CFunction main, const Invocation& invocation, Draft& draft,
                 Reply* reply) {
  thread_local std::unique_ptr<State> state;
  if (state == nullptr) state = std::make_unique<State>();
  state->Call(main, invocation, draft, reply);
  if (!state->may_be_kept()) state.reset();
}

}  // namespace

bool Compile(const Script& script, Draft& draft, Reply* reply) {
  CallInState(&CompileMain, {.script = &script}, draft, reply);
  return !draft.has_stopped() && !reply->is_error();
}

void Run(const Invocation& invocation, Draft& draft, Reply* reply) {
  CallInState(&RunMain, invocation, draft, reply);
  draft.CheckReply(*reply);
}

}  // namespace whale::gateway::lua
