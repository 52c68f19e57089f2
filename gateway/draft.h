// One attempt at a transaction or script: a store in memory on which ordinary
// commands run to their end at once.
//
// A draft sees one group of keys as it was read, and keeps its own writes. It
// has no effect on anything else, so it can be dropped or repeated. AtomicWork
// reads the keys, and writes the result.
//
// A key that has not been read counts as absent, and is noted in wanted(). The
// draft is void then, but runs on, so that one round trip gets all its keys.
//
// Thread-safety: none. It may be used on another thread than the session's.
#ifndef WHALE_GATEWAY_DRAFT_H_
#define WHALE_GATEWAY_DRAFT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "common/placement.h"
#include "gateway/arguments.h"
#include "gateway/cpu_budget.h"
#include "gateway/entry.h"
#include "gateway/facts.h"
#include "gateway/key_lists.h"
#include "gateway/reply.h"
#include "gateway/store.h"

namespace whale::gateway {

inline constexpr std::string_view kSecondGroup =
    "CROSSSLOT a script, SORT, or a transaction after WATCH may use only keys "
    "of "
    "one group; nothing was written. Several keys are a group if the cluster "
    "has one shard, or has --key-tags and they have the same {tag}";
inline constexpr std::string_view kSecondGroupAtVersion11 =
    "CROSSSLOT a script, SORT, or a transaction after WATCH may use only one "
    "key; "
    "nothing was written. Groups of keys need cluster version 12: upgrade all "
    "programs, then run `whale admin raise-version`";
inline constexpr std::string_view kAllKeysInDraft =
    "CROSSSLOT a command on all keys, or on the gateway, cannot be part of an "
    "atomic step; nothing was written";
inline constexpr std::string_view kOverBatchLimits =
    "ERR an atomic step on several keys has at most 4096 reads and writes, "
    "writes at most 4 MiB and reads at most 64 MiB; nothing was written";
inline constexpr size_t kMaxDraftReplyBytes = 64 << 20;
// Of the values that a draft has read, and again of those that it has written.
inline constexpr size_t kMaxDraftValueBytes = 64 << 20;

inline std::string_view SecondGroupError(bool has_version_12) {
  return has_version_12 ? kSecondGroup : kSecondGroupAtVersion11;
}

// What a draft has done besides its writes. It counts if the draft is the last.
struct DraftEffects {
  struct Calls {
    const Command* command;
    uint64_t count = 0;
    uint64_t failed = 0;
  };
  absl::InlinedVector<Calls, 4> calls;
  uint64_t hits = 0;
  uint64_t misses = 0;
  std::vector<std::pair<Severity, std::string>> log;  // of redis.log
  int database = 0;                                   // the selected one

  void Reset(int selected) {
    calls.clear();
    hits = misses = 0;
    log.clear();
    database = selected;
  }
};

class Draft final : public KeyStore {
 public:
  // Why the draft has stopped. Its writes do not count then.
  enum class Stop : uint8_t {
    kNone,
    kTooLarge,   // it needs more time or memory than a quick draft has
    kNotAtomic,  // an error, unless the commands can run one by one
    kListsKeys,  // an error, unless it can run again with lists
    kError,
  };
  struct Options {
    Session* session = nullptr;
    int database = 0;
    bool has_numbered_databases = false;
    // It runs between other clients' commands, and has small limits.
    bool is_quick = true;
    // Keys may be overwritten without a read.
    bool uses_batch = false;
    KeyPlacement placement;
    // A stored key of the group. If empty, the first key that is used.
    std::string_view group;
    // If set, the draft may list keys, and use those of any group.
    KeyLists* lists = nullptr;
  };
  // Returns what a stored key had when it was read, or null if it was not.
  using Finder = absl::FunctionRef<const Entry*(std::string_view key)>;
  // A key that the draft has used.
  struct Slot {
    const Entry* original = nullptr;  // null: nothing depends on a read
    std::optional<Entry> written;
    size_t counted_bytes = 0;
  };
  using Slots = std::map<std::string, Slot>;  // by stored key

  // What `find` refers to and returns outlives the draft.
  Draft(const Options& options, Finder find);

  // Runs a command, whose reply replaces `reply` in the same protocol version.
  // REQUIRES: it has the right number of arguments, and is not kExclusive
  // unless it only lists keys.
  void Run(const Command& command, std::span<const std::string_view> arguments,
           Reply* reply);

  // These stop the draft if the key is outside its group. `overwrites`: the
  // caller sets value and TTL, and looks at nothing.
  const Entry& entry(int database, std::string_view key);
  Entry& mutable_entry(int database, std::string_view key,
                       bool overwrites = false);
  Slots& slots() { return slots_; }
  const Slots& slots() const { return slots_; }
  // Stored keys that must be read before the draft can count.
  std::vector<std::string>& wanted() { return wanted_; }
  DraftEffects& effects() { return effects_; }
  const Options& options() const { return options_; }

  // The first reason counts.
  void Fail(std::string_view error, Stop stop = Stop::kError);
  // As Fail, but a quick draft is repeated with the full limits.
  void FailAtLimit(std::string_view error);
  // Both return false if the draft has stopped, for this or another reason.
  bool CheckTime();
  bool CheckReply(const Reply& reply);
  Stop stop() const { return stop_; }
  bool has_stopped() const { return stop_ != Stop::kNone; }
  const std::string& error() const { return error_; }

  // In the selected database.
  void Get(std::string_view key, Client::ReadDone&& done) override;
  // REQUIRES: it is no increment or append, and asks for no old value.
  void Write(const Mutation& mutation, Client::WriteDone&& done) override;
  // One page has all keys of the prefix, with the draft's own writes.
  void ListKeys(const ListOptions& options, Client::ListDone done) override;
  // For a random choice that each run must repeat.
  uint64_t NextSeed() {
    return options_.lists == nullptr ? 0 : options_.lists->seed() + seeds_++;
  }

 private:
  bool CheckGroup(std::string_view stored_key);
  Slot& SlotOf(int database, std::string_view key, bool overwrites);
  void FailAtSize();
  ListResult PageOf(const KeyLists::Keys& listed,
                    std::string_view prefix) const;
  void CountWrittenBytes();
  void Count(const Command& command, const Reply& reply);

  const Options options_;
  const Finder find_;
  std::string group_;
  Slots slots_;
  Slot void_slot_;  // for commands that run on after a stop
  std::vector<std::string> wanted_;
  absl::InlinedVector<Slot*, 2> uncounted_;  // written by the running command
  size_t written_bytes_ = 0;
  uint64_t seeds_ = 0;
  CpuBudget budget_;
  // Callbacks that wait until the command's function has returned.
  std::vector<absl::AnyInvocable<void()>> answers_;
  DraftEffects effects_;
  Stop stop_ = Stop::kNone;
  std::string error_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_DRAFT_H_
