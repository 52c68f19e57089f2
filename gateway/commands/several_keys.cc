// Commands on several keys. Within a group they run on a draft. Across groups
// each key is read or written by itself, so they are not atomic.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "gateway/call/fanout.h"
#include "gateway/call/mget_reads.h"
#include "gateway/draft/draft.h"
#include "gateway/protocol/command.h"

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
      call.CountLookup(key, exists);
    } else if (exists) {
      draft.mutable_entry(call.database(), key, /*overwrites=*/true).Delete();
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
    call.CountLookup(key, entry.exists());
    if (!entry.exists() || entry.is_typed()) {
      reply.Null();
    } else if ((bytes += entry.value().size()) <= kMaxMGetBytes) {
      reply.Bulk(entry.value());
    } else {
      return reply.Error(std::string("ERR ") + kMGetTooLong);
    }
  }
}

// MSET and MSETNX.
void RunMSet(Call& call) {
  if (call.size() % 2 == 0) return call.FinishWithWrongSize();
  Draft& draft = *call.draft();
  const bool if_absent = call.command().name == "msetnx";
  bool is_met = true;
  for (size_t i = 1; if_absent && i < call.size(); i += 2) {
    is_met &= !draft.Exists(call.database(), call[i]);
  }
  for (size_t i = 1; is_met && i < call.size(); i += 2) {
    ApplyMutation({.value = call[i + 1]},
                  draft.mutable_entry(call.database(), call[i], true));
  }
  if_absent ? call.reply().Integer(is_met ? 1 : 0) : call.reply().Ok();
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
  const auto step = static_cast<size_t>(call.command().keys.step);
  if (call.size() == 1 + step) return {1};
  std::vector<size_t> keys;
  keys.reserve(call.size() / step);
  if (HasFewDistinctHashes(call, (call.size() - 1) / step)) {
    for (size_t end = call.size(); end > 1; end -= step)
      keys.push_back(end - step);
    return keys;
  }
  absl::flat_hash_set<std::string_view> seen;
  seen.reserve(call.size() / step);
  for (size_t end = call.size(); end > 1; end -= step) {
    if (seen.insert(call[end - step]).second) keys.push_back(end - step);
  }
  return keys;
}

// DEL and MSET.
class WriteKeys final : public Fanout {
 public:
  using Fanout::Fanout;

  void Start() {
    if (deletes_) call_.KeepArguments();
    ForEach(
        keys_.size(), [this](size_t i) { Send(keys_[i]); },
        [this] {
          deletes_ ? call_.reply().Integer(deleted_) : call_.reply().Ok();
          call_.Finish();
        });
  }

 private:
  void Send(size_t key) {
    call_.store().Write(
        deletes_ ? DeleteOf(call_[key])
                 : Mutation{.key = call_[key], .value = call_[key + 1]},
        OnWritten([this, key](const auto& written) {
          if (!deletes_ || !written.ok()) return;
          ++deleted_;
          call_.OnKeyFound(call_[key]);
        }));
  }

  const std::vector<size_t> keys_ = DistinctKeys(call_);
  const bool deletes_ = call_.command().keys.step == 1;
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
          call_.store().Get(call_[i + 1], OnRead([this, i](const auto& read) {
                              is_hit_[i] = read.ok();
                            }));
        },
        [this] { Finish(); });
  }

 private:
  void Finish() {
    for (size_t i = 0; i < is_hit_.size(); ++i) {
      call_.CountLookup(call_[i + 1], is_hit_[i]);
    }
    call_.reply().Integer(std::ranges::count(is_hit_, true));
    call_.Finish();
  }

  std::vector<bool> is_hit_ = std::vector<bool>(call_.size() - 1);
};

// MSETNX: looks whether all keys are absent, writes them on that condition, and
// takes back what it has written if somebody else was faster with one.
class SetAllOrNone final : public Fanout {
 public:
  using Fanout::Fanout;

  void Start() {
    call_.KeepArguments();
    ForEach(
        keys_.size(),
        [this](size_t i) {
          call_.store().Get(call_[keys_[i]], OnRead([this](const auto& read) {
                              if (read.ok()) is_met_ = false;
                            }));
        },
        [this] { Write(); });
  }

 private:
  struct Written {
    size_t key;
    uint64_t version;
  };

  void Write() {
    ForEach(
        is_met_ ? keys_.size() : 0,
        [this](size_t i) {
          const size_t key = keys_[i];
          call_.store().Write(
              {.key = call_[key], .value = call_[key + 1], .if_version = 0},
              OnWritten([this, key](const auto& put) {
                if (put.ok()) return written_.push_back({key, put->version});
                is_met_ = false;
                Stop();
              }));
        },
        [this] { TakeBack(); });
  }

  void TakeBack() {
    ForEach(
        is_met_ ? 0 : written_.size(),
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
    call_.reply().Integer(is_met_ ? 1 : 0);
    call_.Finish();
  }

  const std::vector<size_t> keys_ = DistinctKeys(call_);
  std::vector<Written> written_;
  bool is_met_ = true;
  bool is_taken_back_ = true;
};

template <typename Form>
void FanOut(Call& call) {
  if (call.command().keys.step == 2 && call.size() % 2 == 0) {
    return call.FinishWithWrongSize();
  }
  std::make_shared<Form>(&call)->Start();
}

constexpr Command kSeveralKeys[] = {
    {"del", -2, kWrites | kAtomic, kOnlyKeys, "generic", "Deletes keys",
     &RunOnExisting, &FanOut<WriteKeys>},
    {"unlink", -2, kWrites | kAtomic, kOnlyKeys, "generic", "Deletes keys",
     &RunOnExisting, &FanOut<WriteKeys>},
    {"exists", -2, kReads | kAtomic, kOnlyKeys, "generic",
     "Counts those of the keys that exist", &RunOnExisting, &FanOut<CountKeys>},
    {"touch", -2, kReads | kAtomic, kOnlyKeys, "generic",
     "Counts those of the keys that exist", &RunOnExisting, &FanOut<CountKeys>},
    {"mget", -2, kReads | kAtomic, kOnlyKeys, "string",
     "Returns the values of keys", &RunMGet, &MGetReads::Read},
    {"mset", -3, kWrites | kAtomic, kKeyValuePairs, "string",
     "Sets the values of keys", &RunMSet, &FanOut<WriteKeys>},
    {"msetnx", -3, kWrites | kAtomic, kKeyValuePairs, "string",
     "Sets the values of keys if none of them exists", &RunMSet,
     &FanOut<SetAllOrNone>},
};

}  // namespace

std::span<const Command> SeveralKeysCommands() { return kSeveralKeys; }

}  // namespace whale::gateway
