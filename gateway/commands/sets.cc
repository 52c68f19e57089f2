// Commands on one set.
#include <cstdint>
#include <string_view>
#include <vector>

#include "gateway/commands/collections.h"
#include "gateway/exec/edits.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

template <void (*kAnswer)(Call&, const Collection&)>
void ReadSet(Call& call) {
  ReadCollection<CollectionType::kSet, kAnswer>(call);
}

void ReplyAllMembers(Call& call, const Collection& set) {
  ReplyMembers(set, &call.reply());
}

void ReplyWhichAreMembers(Call& call, const Collection& set) {
  call.reply().Array(call.size() - 2);
  for (const std::string_view name : call.arguments().subspan(2)) {
    call.reply().Integer(set.Find(name) != nullptr ? 1 : 0);
  }
}

void RunSScan(Call& call) {
  if (HasScanCursor(call)) ReadSet<&ReplyScanned>(call);
}

void RunSRandMember(Call& call) {
  if (HasSampleArguments(call, /*may_have_values=*/false)) {
    ReadSet<&ReplySample>(call);
  }
}

void RunSAdd(Call& call) {
  Entry* const set = UpdateCollection(call, CollectionType::kSet);
  if (set == nullptr) return;
  std::vector<Collection::Element> members;
  for (size_t i = 2; i < call.size(); ++i) members.push_back({call[i]});
  const std::optional<size_t> added =
      PutElements(call, *set, CollectionType::kSet, std::move(members));
  if (added) call.reply().Integer(static_cast<int64_t>(*added));
}

void RunSPop(Call& call) {
  if (call.size() > 3) return call.FinishWithSyntaxError();
  const bool has_count = call.size() == 3;
  const int64_t count = has_count ? ParseInteger(call[2]).value_or(-1) : 1;
  if (count < 0) {
    return call.FinishWithError("ERR value is out of range, must be positive");
  }
  Entry* const set = UpdateCollection(call, CollectionType::kSet);
  if (set == nullptr) return;
  if (!set->exists())
    return has_count ? call.reply().Set(0) : call.reply().Null();
  const auto sample = SampleOf(*set->collection(), count, call.random());
  if (has_count) call.reply().Set(sample.size());
  std::vector<std::string_view> names;
  for (const Collection::Element& member : sample) {
    call.reply().Bulk(names.emplace_back(member.name));
  }
  set->RemoveElements(names);
}

constexpr EditForm kSAddEdit{CollectionType::kSet, wire::Edit::kPut};
constexpr EditForm kSRemEdit{CollectionType::kSet, wire::Edit::kRemove};

constexpr Command kSets[] = {
    {"smembers", 2, kReads, kOneKey, "set", "Returns all members",
     &ReadSet<&ReplyAllMembers>},
    {"scard", 2, kReads, kOneKey, "set", "Counts the members",
     &ReadElements<CollectionType::kSet, &ReplySize>},
    {"sismember", 3, kReads, kOneKey, "set", "Tells whether a set has a member",
     &ReadElements<CollectionType::kSet, &ReplyWhetherFound>},
    {"smismember", -3, kReads, kOneKey, "set", "Tells which members a set has",
     &ReadElements<CollectionType::kSet, &ReplyWhichAreMembers>},
    {"sscan", -3, kReads, kOneKey, "set",
     "Returns the members that match a pattern", &RunSScan},
    {"srandmember", -2, kReads, kOneKey, "set", "Returns members at random",
     &RunSRandMember},
    {"sadd", -3, kRewrites, kOneKey, "set", "Adds members", &RunSAdd, nullptr,
     &kSAddEdit},
    {"srem", -3, kRewrites, kOneKey, "set", "Removes members",
     [](Call& call) { RemoveNamed(call, CollectionType::kSet); }, nullptr,
     &kSRemEdit},
    {"spop", -2, kRewrites, kOneKey, "set",
     "Removes members at random, and returns them", &RunSPop},
};

}  // namespace

std::span<const Command> SetCommands() { return kSets; }

}  // namespace whale::gateway
