// Commands on several sets.
#include <algorithm>
#include <cstdint>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "common/units.h"
#include "gateway/call/arguments.h"
#include "gateway/commands/collections.h"
#include "gateway/exec/dispatch.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

const Collection* OpenSet(Call& call, Draft& draft, std::string_view key) {
  return OpenCollection(draft.entry(call.database(), key), CollectionType::kSet,
                        &call.reply());
}

void Merge(std::string_view command, const Collection& other,
           Collection* result) {
  if (command.starts_with("sunion")) {
    for (const auto& member : other.elements()) result->Put(member.name);
    return;
  }
  const bool removes_common = command.starts_with("sdiff");
  std::vector<std::string_view> names;
  for (const auto& member : result->elements()) {
    if ((other.Find(member.name) != nullptr) == removes_common) {
      names.push_back(member.name);
    }
  }
  result->Remove(names);
}

// Of the sets from argument `first` on. Nullopt: the reply is an error.
std::optional<Collection> Combine(Call& call, size_t first) {
  const Collection* set = OpenSet(call, *call.draft(), call[first]);
  if (set == nullptr) return std::nullopt;
  Collection result = *set;
  std::set<std::string_view> merged;
  for (int i = static_cast<int>(first) + 1; i <= LastKeyOf(call); ++i) {
    if (!merged.insert(call[i]).second) continue;
    set = OpenSet(call, *call.draft(), call[i]);
    if (set == nullptr) return std::nullopt;
    Merge(call.command().name, *set, &result);
  }
  return result;
}

void RunCombination(Call& call) {
  const std::optional<Collection> result = Combine(call, 1);
  if (result) ReplyMembers(*result, &call.reply());
}

void StoreCombination(Call& call) {
  const std::optional<Collection> result = Combine(call, 2);
  if (!result) return;
  if (result->encoded_bytes() > kMaxValueBytes) {
    return call.reply().Error(kCollectionTooLong);
  }
  ReplySize(call, *result);
  std::string bytes = result->empty() ? "" : result->Encode();
  Entry& target =
      call.draft()->mutable_entry(call.database(), call[1], KeyUse::kNothing);
  target.Delete();
  if (!bytes.empty()) target.SetValue(std::move(bytes), /*is_typed=*/true);
}

// SINTERCARD NUMKEYS KEY... [LIMIT N]
void RunSInterCard(Call& call) {
  const int64_t count = ParseInteger(call[1]).value_or(0);
  if (count < 1) {
    return call.FinishWithError("ERR numkeys should be greater than 0");
  }
  if (static_cast<uint64_t>(count) > call.size() - 2) {
    return call.FinishWithError(
        "ERR Number of keys can't be greater than number of args");
  }
  int64_t limit = 0;
  for (size_t i = 2 + count; i < call.size(); i += 2) {
    if (!call.Is(i, "limit") || i + 1 == call.size()) {
      return call.FinishWithSyntaxError();
    }
    limit = ParseInteger(call[i + 1]).value_or(-1);
    if (limit < 0) return call.FinishWithError("ERR LIMIT can't be negative");
  }
  if (const std::optional<Collection> result = Combine(call, 2)) {
    const int64_t size = std::ssize(*result);
    call.reply().Integer(limit == 0 ? size : std::min(size, limit));
  }
}

// SMOVE. Writes the reply. Returns true if the member has to change its set.
bool MustMove(Call& call, Draft& draft) {
  const Collection* const source = OpenSet(call, draft, call[1]);
  if (source == nullptr ||
      (!source->empty() && OpenSet(call, draft, call[2]) == nullptr)) {
    return false;
  }
  const bool is_member = source->Find(call[3]) != nullptr;
  call.reply().Integer(is_member ? 1 : 0);
  return is_member && call[1] != call[2];
}

bool AddMovedMember(Call& call, Entry& target) {
  return PutElements(call, target, CollectionType::kSet, {{call[3]}})
      .has_value();
}

void RemoveMovedMember(Call& call, Draft& draft) {
  draft.mutable_entry(call.database(), call[1])
      .RemoveElements(call.arguments().subspan(3));
}

void RunSMove(Call& call) {
  Draft& draft = *call.draft();
  if (MustMove(call, draft) &&
      AddMovedMember(call, draft.mutable_entry(call.database(), call[2]))) {
    RemoveMovedMember(call, draft);
  }
}

// The member leaves the source first, so that only one of two clients that
// compete for it succeeds.
struct MoveAcrossGroups final : StepInParts {
  using StepInParts::StepInParts;

  void Run(Draft& draft) override {
    continues = false;
    if (parts == 0) {
      Entry trial = draft.entry(call.database(), call[2]).Copy();
      continues = MustMove(call, draft) && AddMovedMember(call, trial);
      if (continues) RemoveMovedMember(call, draft);
    } else if (OpenSet(call, draft, call[2]) != nullptr &&
               AddMovedMember(call,
                              draft.mutable_entry(call.database(), call[2]))) {
      call.reply().Integer(1);
    } else {
      draft.Fail("the target is now full or has another type");
    }
  }
  std::string_view progress() const override {
    return "the member has left the source";
  }
};

constexpr uint32_t kReadsSets = kReads | kAtomic;
constexpr uint32_t kWritesSets = kWrites | kAtomic;

constexpr Command kSeveralSets[] = {
    {"sinter", -2, kReadsSets, kOnlyKeys, "set",
     "Returns the intersection of sets", &RunCombination,
     &SpanGroups<CommandStep>},
    {"sunion", -2, kReadsSets, kOnlyKeys, "set", "Returns the union of sets",
     &RunCombination, &SpanGroups<CommandStep>},
    {"sdiff", -2, kReadsSets, kOnlyKeys, "set",
     "Returns the members that only the first set has", &RunCombination,
     &SpanGroups<CommandStep>},
    {"sinterstore", -3, kWritesSets, kOnlyKeys, "set",
     "Stores the intersection of sets", &StoreCombination,
     &SpanGroups<CommandStep>},
    {"sunionstore", -3, kWritesSets, kOnlyKeys, "set",
     "Stores the union of sets", &StoreCombination, &SpanGroups<CommandStep>},
    {"sdiffstore", -3, kWritesSets, kOnlyKeys, "set",
     "Stores the members that only the first set has", &StoreCombination,
     &SpanGroups<CommandStep>},
    {"sintercard", -3, kReadsSets | kCountsKeys, CountedKeysFrom(2), "set",
     "Counts the members of the intersection of sets", &RunSInterCard,
     &SpanGroups<CommandStep>},
    {"smove", 4, kWritesSets, kTwoKeys, "set", "Moves a member to another set",
     &RunSMove, &SpanGroups<MoveAcrossGroups>},
};

}  // namespace

std::span<const Command> SeveralSetsCommands() { return kSeveralSets; }

}  // namespace whale::gateway
