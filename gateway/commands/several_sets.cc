// Commands on several sets. Within a group they run on a draft. Across groups
// each key is read or written by itself, so they are not atomic.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gateway/arguments.h"
#include "gateway/command.h"
#include "gateway/commands/collections.h"
#include "gateway/commands/fanout.h"
#include "gateway/numbers.h"

namespace whale::gateway {
namespace {

// Of the sets that one command reads.
constexpr size_t kMaxSetsBytes = 64 << 20;
// A command gives up when others have been faster so many times.
constexpr int kMaxSetAttempts = 1000;

class SetsCommand : public Fanout {
 public:
  explicit SetsCommand(Call* call) : Fanout(call) { call->KeepArguments(); }

 protected:
  // Replaces all entries by those of the keys in these arguments.
  void Read(std::span<const std::string_view> keys,
            std::function<void()> then) {
    entries_.clear();
    bytes_ = 0;
    keys_.clear();
    for (const std::string_view key : keys) {
      if (entries_.try_emplace(key).second) keys_.push_back(key);
    }
    ForEach(
        keys_.size(),
        [this](size_t i) {
          call_.store().Get(keys_[i], OnRead([this, i](auto& read) {
                              if (read.ok()) Take(keys_[i], *std::move(read));
                            }));
        },
        std::move(then));
  }

  // Writes the key's entry. If the key was read, then only if it has not
  // changed since; else `again` runs instead of `then`.
  void Write(std::string_view key, std::function<void()> then,
             std::function<void()> again) {
    const bool was_read = std::ranges::count(keys_, key) > 0;
    const Entry& entry = entries_[key];
    is_lost_ = false;
    ForEach(
        !was_read || entry.exists() || entry.version() != 0 ? 1 : 0,
        [this, key, was_read](size_t) { Send(key, was_read); },
        [this, then = std::move(then), again = std::move(again)] {
          if (!is_lost_) return then();
          if (++attempts_ < kMaxSetAttempts) return again();
          FinishWithFailure(
              absl::UnavailableError("others keep changing the set"));
        });
  }

  std::optional<Collection> Open(std::string_view key) {
    return OpenCollection(entries_[key], CollectionType::kSet, &call_.reply());
  }

  void FinishWithNumber(size_t number) {
    call_.reply().Integer(static_cast<int64_t>(number));
    call_.Finish();
  }

  std::map<std::string_view, Entry> entries_;

 private:
  void Take(std::string_view key, ReadResult read) {
    call_.OnKeyFound(key);
    bytes_ += read.value.size();
    if (bytes_ > kMaxSetsBytes) {
      return Fail(absl::InvalidArgumentError(
          "the sets have more than 64 MiB together; name fewer at a time"));
    }
    entries_[key] = Entry(std::move(read));
  }

  void Send(std::string_view key, bool was_read) {
    const Entry& entry = entries_[key];
    Mutation write = DeleteOf(key);
    if (entry.exists()) {
      const bool keeps = entry.version() != 0 && !entry.has_new_lifetime();
      write = {.key = key,
               .value = entry.value(),
               .options = {.keep_lifetime = keeps, .typed = true}};
    }
    if (was_read) write.if_version = entry.version();
    call_.store().Write(write, OnWritten([this, was_read](const auto& written) {
                          is_lost_ = was_read && !written.ok();
                        }));
  }

  std::vector<std::string_view> keys_;  // of the last Read
  size_t bytes_ = 0;
  bool is_lost_ = false;
  int attempts_ = 0;
};

// SINTER, SUNION and SDIFF, their STORE forms, and SINTERCARD.
class Combination final : public SetsCommand {
 public:
  // `limit`: of SINTERCARD; 0: none.
  explicit Combination(Call* call, size_t limit = 0)
      : SetsCommand(call), limit_(limit) {}

  void Start() {
    Read(sources(), [this] { Combine(); });
  }

 private:
  std::string_view name() const { return call_.command().name; }
  bool stores() const { return name().ends_with("store"); }
  std::span<const std::string_view> sources() const {
    const size_t first = call_.command().first_key + (stores() ? 1 : 0);
    return call_.arguments().subspan(first, LastKeyOf(call_) + 1 - first);
  }

  void Merge(const Collection& other, Collection* result) const {
    if (name().starts_with("sunion")) {
      for (const auto& member : other.elements()) result->Put(member.name);
      return;
    }
    const bool removes_common = name().starts_with("sdiff");
    std::vector<std::string_view> names;
    for (const auto& member : result->elements()) {
      if ((other.Find(member.name) != nullptr) == removes_common) {
        names.push_back(member.name);
      }
    }
    result->Remove(names);
  }

  void Combine() {
    std::optional<Collection> result = Open(sources().front());
    std::map<std::string_view, bool> is_merged;
    for (const std::string_view key : sources().subspan(1)) {
      if (!result || std::exchange(is_merged[key], true)) continue;
      const std::optional<Collection> other = Open(key);
      if (!other) return call_.Finish();
      Merge(*other, &*result);
    }
    if (!result) return call_.Finish();
    const size_t size = result->size();
    if (name() == "sintercard") {
      return FinishWithNumber(limit_ == 0 ? size : std::min(size, limit_));
    }
    if (!stores()) {
      ReplyMembers(*result, &call_.reply());
      return call_.Finish();
    }
    Entry& target = entries_[call_[1]];
    if (!SaveCollection(*result, &target, &call_.reply())) {
      return call_.Finish();
    }
    if (target.exists()) target.SetExpiry({});
    Write(
        call_[1], [this, size] { FinishWithNumber(size); },
        [this] { Start(); });
  }

  const size_t limit_;
};

// SMOVE. The member leaves the source first, so that only one of two clients
// that compete for it succeeds.
class MemberMove final : public SetsCommand {
 public:
  using SetsCommand::SetsCommand;

  void Start() {
    Read(call_.arguments().subspan(1, 2), [this] { TakeFromSource(); });
  }

 private:
  void TakeFromSource() {
    if (!entries_[call_[1]].exists()) return FinishWithNumber(0);
    std::optional<Collection> source = Open(call_[1]);
    if (!source || !Open(call_[2])) return call_.Finish();
    if (source->Remove(call_.arguments().subspan(3)) == 0) {
      return FinishWithNumber(0);
    }
    if (call_[1] == call_[2]) return FinishWithNumber(1);
    if (!AddToTarget()) return call_.Finish();
    SaveCollection(*source, &entries_[call_[1]], &call_.reply());
    Write(
        call_[1], [this] { WriteTarget(); }, [this] { Start(); });
  }

  // Returns false, with the error as the reply, if it cannot have the member.
  bool AddToTarget() {
    std::optional<Collection> target = Open(call_[2]);
    return target &&
           (!target->Put(call_[3]) ||
            SaveCollection(*target, &entries_[call_[2]], &call_.reply()));
  }

  void WriteTarget() {
    if (!entries_[call_[2]].is_changed()) return FinishWithNumber(1);
    Write(
        call_[2], [this] { FinishWithNumber(1); }, [this] { RereadTarget(); });
  }

  void RereadTarget() {
    Read(call_.arguments().subspan(2, 1), [this] {
      if (AddToTarget()) return WriteTarget();
      FinishWithFailure(absl::AbortedError(
          "the member has left the source, and the target is now full or has "
          "another type"));
    });
  }
};

void RunCombination(Call& call) {
  std::make_shared<Combination>(&call)->Start();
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
  std::make_shared<Combination>(&call, limit)->Start();
}

constexpr Command kSeveralSets[] = {
    {"sinter", -2, kReads, 1, -1, 1, "set", "Returns the intersection of sets",
     &RunCombination},
    {"sunion", -2, kReads, 1, -1, 1, "set", "Returns the union of sets",
     &RunCombination},
    {"sdiff", -2, kReads, 1, -1, 1, "set",
     "Returns the members that only the first set has", &RunCombination},
    {"sinterstore", -3, kWrites, 1, -1, 1, "set",
     "Stores the intersection of sets", &RunCombination},
    {"sunionstore", -3, kWrites, 1, -1, 1, "set", "Stores the union of sets",
     &RunCombination},
    {"sdiffstore", -3, kWrites, 1, -1, 1, "set",
     "Stores the members that only the first set has", &RunCombination},
    {"sintercard", -3, kReads | kCountsKeys, 2, 2, 1, "set",
     "Counts the members of the intersection of sets", &RunSInterCard},
    {"smove", 4, kWrites, 1, 2, 1, "set", "Moves a member to another set",
     [](Call& call) { std::make_shared<MemberMove>(&call)->Start(); }},
};

}  // namespace

std::span<const Command> SeveralSetsCommands() { return kSeveralSets; }

}  // namespace whale::gateway
