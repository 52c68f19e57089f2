// Commands that tell about the gateway and its commands.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "gateway/commands/info.h"
#include "gateway/draft/draft.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/glob.h"

namespace whale::gateway {
namespace {

// That one CONFIG GET or COMMAND may ask for.
constexpr size_t kMaxNames = 1024;

// Returns true, with the call finished, if it asks for too many.
bool HasTooManyNames(Call& call) {
  if (call.size() <= 2 + kMaxNames) return false;
  call.FinishWithError("ERR at most 1024 names at a time");
  return true;
}

// ---------------------------------------------------------------------- CONFIG

// A longer pattern matches no setting.
constexpr size_t kMaxSettingPatternBytes = 256;

// Of the settings that clients and redis-benchmark ask for.
std::map<std::string_view, std::string> MatchingSettings(const Call& call) {
  const EvictionFacts& eviction = call.facts().eviction;
  const std::pair<std::string_view, std::string> settings[] = {
      {"appendonly", "yes"},
      {"databases", "16"},
      {"maxmemory", std::to_string(eviction.capacity_bytes)},
      {"maxmemory-policy", eviction.policy()},
      {"save", ""},
      {"timeout", "0"}};
  std::map<std::string_view, std::string> found;
  for (size_t i = 2; i < call.size(); ++i) {
    if (call[i].size() > kMaxSettingPatternBytes) continue;
    const Glob pattern(call[i]);
    for (const auto& setting : settings) {
      if (pattern.Matches(setting.first)) found.insert(setting);
    }
  }
  return found;
}

void FinishConfig(Call& call, std::optional<KeyCount> /*count*/) {
  const auto found = MatchingSettings(call);
  call.reply().Map(found.size());
  for (const auto& [name, value] : found) {
    call.reply().Bulk(name);
    call.reply().Bulk(value);
  }
  call.Finish();
}

void RunConfig(Call& call) {
  if (!call.Is(1, "get") || call.size() < 3) {
    return call.FinishWithError(
        "ERR only CONFIG GET exists here; whale redis --help lists settings");
  }
  if (HasTooManyNames(call)) return;
  // A transaction cannot wait for the shards, and gets the last count.
  if (call.draft() == nullptr && MatchingSettings(call).contains("maxmemory")) {
    return CountCluster(call, &FinishConfig);
  }
  FinishConfig(call, std::nullopt);
}

// --------------------------------------------------------------------- COMMAND

void ReplyCommand(Reply& reply, const Command* command) {
  if (command == nullptr) return reply.Null();
  reply.Array(10);
  reply.Bulk(command->name);
  reply.Integer(command->arity);
  const bool reads = (command->flags & kReads) != 0;
  const bool writes = (command->flags & kWrites) != 0;
  reply.Array(reads || writes ? 1 : 0);
  if (reads || writes) reply.Simple(writes ? "write" : "readonly");
  reply.Integer(command->keys.first);
  reply.Integer(command->keys.last);
  reply.Integer(command->keys.step);
  // Categories of rights, hints, specifications of keys, subcommands.
  for (int i = 0; i < 4; ++i) reply.Array(0);
}

void ReplyDocumentation(Reply& reply, const Command& command) {
  reply.Bulk(command.name);
  reply.Map(2);
  reply.Bulk("summary");
  reply.Bulk(command.summary);
  reply.Bulk("group");
  reply.Bulk(command.group);
}

// Returns the commands that arguments 2 and later name, or all. Unknown ones
// are null.
std::vector<const Command*> NamedCommands(const Call& call) {
  std::vector<const Command*> named;
  for (size_t i = 2; i < call.size(); ++i) {
    named.push_back(FindCommand(call[i]));
  }
  if (call.size() <= 2) named.assign(Commands().begin(), Commands().end());
  return named;
}

void RunCommand(Call& call) {
  if (HasTooManyNames(call)) return;
  Reply& reply = call.reply();
  if (call.size() == 1 || call.Is(1, "info")) {
    const std::vector<const Command*> named = NamedCommands(call);
    reply.Array(named.size());
    for (const Command* command : named) ReplyCommand(reply, command);
  } else if (call.Is(1, "count") && call.size() == 2) {
    reply.Integer(static_cast<int64_t>(Commands().size()));
  } else if (call.Is(1, "docs")) {
    std::vector<const Command*> named = NamedCommands(call);
    std::erase(named, nullptr);
    reply.Map(named.size());
    for (const Command* command : named) ReplyDocumentation(reply, *command);
  } else if (call.Is(1, "list") && call.size() == 2) {
    reply.Array(Commands().size());
    for (const Command* command : Commands()) reply.Bulk(command->name);
  } else {
    return call.FinishWithError(
        "ERR only COMMAND INFO, COUNT, DOCS and LIST without a filter exist "
        "here");
  }
  call.Finish();
}

void RunTime(Call& call) {
  const int64_t now_us = absl::ToUnixMicros(
      call.draft() != nullptr ? call.draft()->Now() : absl::Now());
  call.reply().Array(2);
  call.reply().Bulk(std::to_string(now_us / 1'000'000));
  call.reply().Bulk(std::to_string(now_us % 1'000'000));
  call.Finish();
}

constexpr Command kIntrospection[] = {
    {"config", -2, 0, kNoKeys, "server", "CONFIG GET returns settings",
     &RunConfig},
    {"command", -1, 0, kNoKeys, "server", "Tells about commands", &RunCommand},
    {"time", 1, 0, kNoKeys, "server", "Returns the gateway's time", &RunTime},
};

}  // namespace

std::span<const Command> IntrospectionCommands() { return kIntrospection; }

}  // namespace whale::gateway
