#include "gateway/call/planned_uses.h"

#include <algorithm>
#include <cstddef>

#include "gateway/call/arguments.h"
#include "gateway/call/lifetime_arguments.h"
#include "gateway/protocol/command.h"
#include "gateway/state/facts.h"

namespace whale::gateway {
namespace {

bool OnlyOverwrites(const Call& call) {
  const std::string_view name = call.command().name;
  if (name == "msetex") {
    // Without a condition or KEEPTTL, only a TTL can follow the last value.
    const size_t end = LastKeyOf(call) + 2;
    return end == call.size() ||
           (end + 2 == call.size() && TimeKindOf(call, end));
  }
  return IsPlainSet(call) || name == "mset";
}

bool IsSetOnHead(const Call& call) {
  if (call.command().name != "set") return false;
  for (size_t i = 3; i < call.size(); ++i) {
    if (call.Is(i, "get") || call.Is(i, "ifeq") || call.Is(i, "ifne"))
      return false;
  }
  return true;
}

// Returns true if each "call" in a script's text is followed by the quoted name
// of a command that needs no value.
bool CallsOnlyOnHeads(std::string_view source) {
  constexpr std::string_view kCall = "call";
  for (size_t at = source.find(kCall); at != std::string_view::npos;
       at = source.find(kCall)) {
    source.remove_prefix(at + kCall.size());
    source.remove_prefix(
        std::min(source.find_first_not_of("( "), source.size()));
    if (!source.starts_with('\'') && !source.starts_with('"')) return false;
    const Command* const command =
        FindCommand(source.substr(1, source.find(source.front(), 1) - 1));
    if (command == nullptr ||
        ((command->flags & kOnHeads) == 0 && command->name != "set")) {
      return false;
    }
  }
  return true;
}

bool IsScriptOnHeads(const Call& call) {
  if ((call.command().flags & kScript) == 0) return false;
  if (!call.command().name.starts_with("evalsha"))
    return CallsOnlyOnHeads(call[1]);
  const auto script = call.facts().scripts.Find(call[1]);
  return script != nullptr && CallsOnlyOnHeads(script->source);
}

}  // namespace

KeyUse PlannedUseOf(const Call& call) {
  if (OnlyOverwrites(call)) return KeyUse::kNothing;
  return (call.command().flags & kOnHeads) != 0 || IsSetOnHead(call) ||
                 IsScriptOnHeads(call)
             ? KeyUse::kHead
             : KeyUse::kValue;
}

KeyUse PlannedUseOf(const Call& call, std::string_view key, KeyUse general) {
  const std::string_view name = call.command().name;
  if (name.ends_with("store") && key == call[1]) return KeyUse::kNothing;
  return name.starts_with("rename") && key != call[1] ? KeyUse::kHead : general;
}

}  // namespace whale::gateway
