// All commands in one table.
#include <algorithm>
#include <array>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/ascii.h"
#include "common/inline.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {
namespace {

// The longest name; others are unknown.
constexpr size_t kMaxNameBytes = 32;

std::vector<Command> AllCommands() {
  std::vector<Command> all;
  for (const std::span<const Command> group :
       {BitmapCommands(), ConnectionCommands(), CopyCommands(),
        CounterCommands(), DiagnosticCommands(), HashCommands(), InfoCommands(),
        IntrospectionCommands(), KeyCommands(), LifetimeCommands(),
        ListingCommands(), ScriptCommands(), SentinelCommands(), SetCommands(),
        SeveralKeysCommands(), SeveralSetsCommands(), SortCommands(),
        StringCommands(), TransactionCommands()}) {
    all.insert(all.end(), group.begin(), group.end());
  }
  return all;
}

[[gnu::always_inline]] inline const std::vector<Command>& Table() {
  static const auto* const kTable = new std::vector<Command>(AllCommands());
  return *kTable;
}

}  // namespace

std::span<const Command* const> Commands() {
  static const auto* const kAll = [] {
    auto* all = new std::vector<const Command*>();
    for (const Command& command : Table()) all->push_back(&command);
    return all;
  }();
  return *kAll;
}

WHALE_INLINE size_t IndexOf(const Command& command) {
  return &command - Table().data();
}

const Command* FindCommand(std::string_view name) {
  static const auto* const kByName = [] {
    auto* map = new absl::flat_hash_map<std::string_view, const Command*>();
    for (const Command* command : Commands()) (*map)[command->name] = command;
    return map;
  }();
  std::array<char, kMaxNameBytes> lower;
  if (name.size() > lower.size()) return nullptr;
  std::transform(name.begin(), name.end(), lower.begin(), absl::ascii_tolower);
  const auto found = kByName->find(std::string_view(lower.data(), name.size()));
  return found == kByName->end() ? nullptr : found->second;
}

}  // namespace whale::gateway
