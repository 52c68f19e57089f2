// Commands on several keys. Within a group they are atomic, on a draft or as
// plain calls. Across groups each key is read or written by itself.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "gateway/call/arguments.h"
#include "gateway/call/fanout.h"
#include "gateway/call/mget_reads.h"
#include "gateway/call/set_options.h"
#include "gateway/draft/draft.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

// DEL and EXISTS.
void RunOnExisting(Call& call) {
  Draft& draft = *call.draft();
  int64_t found = 0;
  for (const std::string_view key : call.arguments().subspan(1)) {
    const bool exists = draft.Exists(call.database(), key);
    if (exists) ++found;
    if ((call.command().flags & kWrites) == 0) {
      call.CountLookup(exists);
    } else if (exists) {
      draft.mutable_entry(call.database(), key, KeyUse::kNothing).Delete();
    }
  }
  call.reply().Integer(found);
}

void RunMGet(Call& call) {
  Reply& reply = call.reply();
  reply.Array(call.size() - 1);
  size_t bytes = 0;
  for (const std::string_view key : call.arguments().subspan(1)) {
    const Entry& entry = call.draft()->entry(call.database(), key);
    call.CountLookup(entry.exists());
    if (!entry.exists() || entry.is_typed()) {
      reply.Null();
    } else if ((bytes += entry.value().size()) <= kMaxMGetBytes) {
      reply.Bulk(entry.value());
    } else {
      return reply.Error(std::string("ERR ") + kMGetTooLong);
    }
  }
}

// Of MSET, MSETNX or MSETEX. Returns nullopt, with the call finished, if the
// arguments are wrong.
std::optional<WriteOptions> MSetOptionsOf(Call& call) {
  WriteOptions options;
  if ((call.command().flags & kCountsKeys) == 0) {
    options.if_absent = call.command().name == "msetnx";
    if (call.size() % 2 == 1) return options;
    call.FinishWithWrongSize();
  } else if (const int64_t count = ParseInteger(call[1]).value_or(0);
             count < 1 || count > INT32_MAX) {
    call.FinishWithError("ERR invalid numkeys value");
  } else if (std::cmp_greater(2 + 2 * count, call.size())) {
    call.FinishWithError("ERR wrong number of key-value pairs");
  } else if (ParseSetOptions(call, 2 + 2 * count, &options, nullptr)) {
    return options;
  }
  return std::nullopt;
}

void ReplyWhetherSet(Call& call, bool is_set) {
  if (call.command().name == "mset") return call.reply().Ok();
  call.reply().Integer(is_set ? 1 : 0);
}

// MSET, MSETNX and MSETEX.
void RunMSet(Call& call) {
  std::optional<WriteOptions> options = MSetOptionsOf(call);
  if (!options) return;
  Draft& draft = *call.draft();
  // The conditions are about the keys as they were, even if one is named twice.
  const bool if_absent = std::exchange(options->if_absent, false);
  const bool if_present = std::exchange(options->if_present, false);
  bool is_met = true;
  if (if_absent || if_present) {
    ForEachKeyOf(call, [&](std::string_view key) {
      is_met &= draft.Exists(call.database(), key) == if_present;
    });
  }
  const int last = LastKeyOf(call);
  for (int i = call.command().keys.first; is_met && i <= last; i += 2) {
    const Mutation put{.value = call[i + 1], .options = *options};
    ApplyMutation(put,
                  draft.mutable_entry(call.database(), call[i], UseOf(put)));
  }
  ReplyWhetherSet(call, is_met);
}

// --------------------------------------------------------------- across groups

// The session has hashed the keys, and a few hashes are compared quickly.
bool HasFewDistinctHashes(const Call& call, size_t key_count) {
  constexpr size_t kMaxCompared = 32;
  const auto& hashes = call.state().key_hashes;
  if (key_count > kMaxCompared || hashes.size() != key_count) return false;
  for (const uint64_t& hash : hashes) {
    if (std::find(hashes.data(), &hash, hash) != &hash) return false;
  }
  return true;
}

// The arguments that are keys, without those that are named again later.
std::vector<size_t> DistinctKeys(const Call& call) {
  const int first = call.command().keys.first;
  const int step = call.command().keys.step;
  const int count = (LastKeyOf(call) - first) / step + 1;
  const bool are_distinct = count == 1 || HasFewDistinctHashes(call, count);
  std::vector<size_t> keys;
  keys.reserve(count);
  absl::flat_hash_set<std::string_view> seen;
  if (!are_distinct) seen.reserve(count);
  for (int i = first + (count - 1) * step; i >= first; i -= step) {
    if (are_distinct || seen.insert(call[i]).second) keys.push_back(i);
  }
  return keys;
}

// The write of the pair at argument `key`. The store takes no TTL that is over.
Mutation WriteOfPair(const Call& call, size_t key,
                     const WriteOptions& options) {
  const Mutation put{
      .key = call[key], .value = call[key + 1], .options = options};
  return SuitsStore(put) ? put : DeleteOf(put.key);
}

// DEL.
class DeleteKeys final : public Fanout {
 public:
  using Fanout::Fanout;

  void Start() {
    call_.KeepArguments();
    ForEach(
        keys_.size(), [this](size_t i) { Send(keys_[i]); },
        [this] {
          call_.reply().Integer(deleted_);
          call_.Finish();
        });
  }

 private:
  void Send(size_t key) {
    call_.store().Write(DeleteOf(call_[key]),
                        OnWritten([this](const auto& written) {
                          if (written.ok()) ++deleted_;
                        }));
  }

  const std::vector<size_t> keys_ = DistinctKeys(call_);
  int64_t deleted_ = 0;
};

// EXISTS.
class CountKeys final : public Fanout {
 public:
  using Fanout::Fanout;

  void Start() {
    call_.KeepArguments();
    ForEach(
        is_hit_.size(),
        [this](size_t i) {
          call_.store().Head(call_[i + 1], OnHead([this, i](const Entry& head) {
                               is_hit_[i] = head.exists();
                             }));
        },
        [this] { Finish(); });
  }

 private:
  void Finish() {
    for (const bool is_hit : is_hit_) call_.CountLookup(is_hit);
    call_.reply().Integer(std::ranges::count(is_hit_, true));
    call_.Finish();
  }

  std::vector<bool> is_hit_ = std::vector<bool>(call_.size() - 1);
};

// MSET, MSETNX and MSETEX. With a condition, it looks whether all keys meet
// that, and then writes each on the same condition. If another client was
// faster with one, it takes back the keys that it has created.
class SetKeys final : public Fanout {
 public:
  SetKeys(Call* call, const WriteOptions& options)
      : Fanout(call), options_(options) {}

  void Start() {
    if (!options_.if_absent && !options_.if_present) return Write();
    call_.KeepArguments();
    ForEach(
        keys_.size(),
        [this](size_t i) {
          call_.store().Head(call_[keys_[i]], OnHead([this](const Entry& head) {
                               if (head.exists() != options_.if_present)
                                 is_met_ = false;
                             }));
        },
        [this] {
          // New keys whose TTL is over would be gone at once.
          const bool is_void =
              options_.if_absent && !SuitsStore({.options = options_});
          is_met_ && !is_void ? Write() : Finish();
        });
  }

 private:
  struct Written {
    size_t key;
    uint64_t version;
  };

  void Write() {
    ForEach(
        keys_.size(),
        [this](size_t i) {
          const size_t key = keys_[i];
          call_.store().Write(
              WriteOfPair(call_, key, options_),
              OnWritten([this, key](const auto& put) {
                if (!options_.if_absent && !options_.if_present) return;
                if (put.ok()) return written_.push_back({key, put->version});
                is_met_ = false;
                Stop();
              }));
        },
        [this] { is_met_ || written_.empty() ? Finish() : TakeBack(); });
  }

  void TakeBack() {
    // The values that it has overwritten are gone.
    if (options_.if_present) {
      return call_.FinishWithError(
          "UNCERTAIN a key was not set because another client has just deleted "
          "it, and other keys were set");
    }
    ForEach(
        written_.size(),
        [this](size_t i) {
          call_.store().Write(
              DeleteOf(call_[written_[i].key], written_[i].version),
              OnWritten([this](const auto& deleted) {
                if (!deleted.ok()) is_taken_back_ = false;
              }));
        },
        [this] { Finish(); });
  }

  void Finish() {
    if (!is_taken_back_) {
      // The other client may have built on the value, as INCR does.
      return call_.FinishWithError(
          "UNCERTAIN a key was not set because it exists, and another client "
          "has changed a key that was set");
    }
    ReplyWhetherSet(call_, is_met_);
    call_.Finish();
  }

  const WriteOptions options_;
  const std::vector<size_t> keys_ = DistinctKeys(call_);
  std::vector<Written> written_;
  bool is_met_ = true;
  bool is_taken_back_ = true;
};

void SetAcrossGroups(Call& call) {
  if (const std::optional<WriteOptions> options = MSetOptionsOf(call))
    std::make_shared<SetKeys>(&call, *options)->Start();
}

template <typename Form>
void FanOut(Call& call) {
  std::make_shared<Form>(&call)->Start();
}

void CountAcrossGroups(Call& call) {
  if (call.size() > 2) return FanOut<CountKeys>(call);
  call.Read([](Call& read, const Entry& entry) {
    read.reply().Integer(entry.exists() ? 1 : 0);
  });
}

constexpr Command kSeveralKeys[] = {
    {"del", -2, kWrites | kAtomic | kOnHeads, kOnlyKeys, "generic",
     "Deletes keys", &RunOnExisting, &FanOut<DeleteKeys>},
    {"unlink", -2, kWrites | kAtomic | kOnHeads, kOnlyKeys, "generic",
     "Deletes keys", &RunOnExisting, &FanOut<DeleteKeys>},
    {"exists", -2, kReads | kAtomic | kOnHeads | kPlain, kOnlyKeys, "generic",
     "Counts those of the keys that exist", &RunOnExisting, &CountAcrossGroups},
    {"touch", -2, kReads | kAtomic | kOnHeads | kPlain, kOnlyKeys, "generic",
     "Counts those of the keys that exist", &RunOnExisting, &CountAcrossGroups},
    {"mget", -2, kReads | kAtomic | kPlain, kOnlyKeys, "string",
     "Returns the values of keys", &RunMGet, &MGetReads::Read},
    {"mset", -3, kWrites | kAtomic | kPlain, kKeyValuePairs, "string",
     "Sets the values of keys", &RunMSet, &SetAcrossGroups},
    {"msetnx", -3, kWrites | kAtomic | kOnHeads, kKeyValuePairs, "string",
     "Sets the values of keys if none of them exists", &RunMSet,
     &SetAcrossGroups},
    {"msetex", -4, kWrites | kAtomic | kOnHeads | kCountsKeys,
     CountedKeysFrom(2, /*step=*/2), "string",
     "Sets the values of keys, on a condition and for a time if asked",
     &RunMSet, &SetAcrossGroups},
};

}  // namespace

std::span<const Command> SeveralKeysCommands() { return kSeveralKeys; }

}  // namespace whale::gateway
