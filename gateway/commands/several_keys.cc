// Commands on several keys. Within a group they run on a draft. Across groups
// each key is read or written by itself, so they are not atomic.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "gateway/command.h"
#include "gateway/commands/fanout.h"

namespace whale::gateway {
namespace {

// That one MGET may return.
constexpr size_t kMostValueBytes = 64 << 20;

// The arguments that are keys, without those that are named again later.
std::vector<size_t> DistinctKeys(const Call& call) {
  const auto step = static_cast<size_t>(call.command().key_step);
  if (call.size() == 1 + step) return {1};
  std::vector<size_t> keys;
  keys.reserve(call.size() / step);
  absl::flat_hash_set<std::string_view> seen;
  seen.reserve(call.size() / step);
  for (size_t end = call.size(); end > 1; end -= step) {
    if (seen.insert(call[end - step]).second) keys.push_back(end - step);
  }
  return keys;
}

class DeleteKeys final : public Fanout {
 public:
  using Fanout::Fanout;

  void Start() {
    call_.KeepArguments();
    ForEach(
        keys_.size(),
        [this](size_t i) {
          call_.store().Write(DeleteOf(call_[keys_[i]]),
                              OnWritten([this, i](const auto& deleted) {
                                if (!deleted.ok()) return;
                                ++deleted_;
                                call_.OnKeyFound(call_[keys_[i]]);
                              }));
        },
        [this] {
          call_.reply().Integer(deleted_);
          call_.Finish();
        });
  }

 private:
  const std::vector<size_t> keys_ = DistinctKeys(call_);
  int64_t deleted_ = 0;
};

// EXISTS and MGET.
class ReadKeys final : public Fanout {
 public:
  ReadKeys(Call* call, bool returns_values)
      : Fanout(call), values_(returns_values ? call->size() - 1 : 0) {}

  void Start() {
    call_.KeepArguments();
    // One key is read once, however often it is named.
    const auto keys = call_.arguments().subspan(1);
    const bool is_one_key =
        std::ranges::count(keys, keys[0]) == std::ssize(keys);
    ForEach(
        is_one_key ? 1 : keys.size(),
        [this, repeats = is_one_key ? keys.size() : 1](size_t i) {
          call_.store().Get(call_[i + 1],
                            OnRead([this, i, repeats](auto& read) {
                              if (!read.ok()) return;
                              for (size_t j = 1; j < repeats; ++j) {
                                Take(j, read->value, read->typed);
                              }
                              Take(i, std::move(read->value), read->typed);
                            }));
        },
        [this] { Finish(); });
  }

 private:
  template <typename Value>
  void Take(size_t i, Value&& value, bool is_typed) {
    is_hit_[i] = true;
    if (values_.empty() || is_typed || is_deferred_) return;
    bytes_ += value.size();
    if (bytes_ > kMostValueBytes) {
      Fail(absl::InvalidArgumentError(
          "the values have more than 64 MiB together; get fewer at a time"));
    } else if (call_.Hold(value.size())) {
      values_[i] = std::forward<Value>(value);
    } else {
      is_deferred_ = true;
      Stop();
    }
  }

  void Finish() {
    if (is_deferred_) return call_.Defer();
    for (size_t i = 0; i < is_hit_.size(); ++i) {
      call_.CountLookup(call_[i + 1], is_hit_[i]);
    }
    Reply& reply = call_.reply();
    if (values_.empty()) {
      reply.Integer(std::ranges::count(is_hit_, true));
    } else {
      reply.Array(values_.size());
    }
    for (std::optional<std::string>& value : values_) {
      if (value) {
        reply.Bulk(*value);
        value.reset();
      } else {
        reply.Null();
      }
    }
    call_.Finish();
  }

  std::vector<std::optional<std::string>> values_;  // empty: only counts
  size_t bytes_ = 0;
  std::vector<bool> is_hit_ = std::vector<bool>(call_.size() - 1);
  bool is_deferred_ = false;
};

class SetKeys final : public Fanout {
 public:
  using Fanout::Fanout;

  void Start() {
    ForEach(
        keys_.size(),
        [this](size_t i) {
          call_.store().Write(
              {.key = call_[keys_[i]], .value = call_[keys_[i] + 1]},
              OnWritten([](const auto&) {}));
        },
        [this] {
          call_.reply().Ok();
          call_.Finish();
        });
  }

 private:
  const std::vector<size_t> keys_ = DistinctKeys(call_);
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

void RunDel(Call& call) { std::make_shared<DeleteKeys>(&call)->Start(); }

void RunExists(Call& call) {
  std::make_shared<ReadKeys>(&call, /*returns_values=*/false)->Start();
}

void RunMGet(Call& call) {
  std::make_shared<ReadKeys>(&call, /*returns_values=*/true)->Start();
}

template <typename Setter>
void RunWithPairs(Call& call) {
  if (call.size() % 2 == 0) {
    call.FinishWithError("ERR wrong number of arguments for '" +
                         std::string(call.command().name) + "' command");
    return;
  }
  std::make_shared<Setter>(&call)->Start();
}

constexpr Command kSeveralKeys[] = {
    {"del", -2, kWrites, 1, -1, 1, "generic", "Deletes keys", &RunDel},
    {"unlink", -2, kWrites, 1, -1, 1, "generic", "Deletes keys", &RunDel},
    {"exists", -2, kReads, 1, -1, 1, "generic",
     "Counts those of the keys that exist", &RunExists},
    {"touch", -2, kReads, 1, -1, 1, "generic",
     "Counts those of the keys that exist", &RunExists},
    {"mget", -2, kReads, 1, -1, 1, "string", "Returns the values of keys",
     &RunMGet},
    {"mset", -3, kWrites, 1, -1, 2, "string", "Sets the values of keys",
     &RunWithPairs<SetKeys>},
    {"msetnx", -3, kWrites, 1, -1, 2, "string",
     "Sets the values of keys if none of them exists",
     &RunWithPairs<SetAllOrNone>},
};

}  // namespace

std::span<const Command> SeveralKeysCommands() { return kSeveralKeys; }

}  // namespace whale::gateway
