// Commands on one key that are not about its value.
#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "gateway/draft/draft.h"
#include "gateway/exec/dispatch.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"
#include "gateway/session/session.h"

namespace whale::gateway {
namespace {

// A record's header and index entry, and the end of a lifetime.
constexpr int64_t kRecordOverheadBytes = 64;
constexpr int64_t kLongestWaitMs = 3'600'000;

void RunType(Call& call) {
  call.Read([](Call& read, const Entry& entry) {
    read.reply().Simple(entry.type_name());
  });
}

// The store cannot check IFNE, so the gateway reads the key first.
void DeleteUnlessEqual(Call& call) {
  if (call.draft() == nullptr) return RunAtomically(call);
  const Entry& entry = call.draft()->entry(call.database(), call[1]);
  if (entry.is_typed()) {
    return call.reply().Error(
        "ERR Key should be of string type if conditions are specified");
  }
  if (!entry.exists() || entry.value() == call[3])
    return call.reply().Integer(0);
  call.Write({.type = MutationType::kDelete}, &ReplyWhetherDone);
}

// DELEX KEY [IFEQ VALUE | IFNE VALUE]
void RunDelEx(Call& call) {
  Mutation remove{.type = MutationType::kDelete};
  if (call.size() == 2) return call.Write(remove, &ReplyWhetherDone);
  if (call.size() != 4) return call.FinishWithWrongSize();
  if (call.Is(2, "ifne")) return DeleteUnlessEqual(call);
  if (!call.Is(2, "ifeq"))
    return call.FinishWithError("ERR Invalid condition. Use IFEQ or IFNE");
  remove.options.if_value = call[3];
  call.Write(remove, &ReplyWhetherDone);
}

void RunDelIfEq(Call& call) {
  call.Write({.type = MutationType::kDelete, .options = {.if_value = call[2]}},
             &ReplyWhetherDone);
}

// MEMORY USAGE KEY [SAMPLES N]. The key is argument 2.
void RunMemory(Call& call) {
  if (!call.Is(1, "usage") || call.size() < 3) {
    return call.FinishWithError("ERR only MEMORY USAGE KEY exists here");
  }
  // The size is exact, so any number of samples will do.
  if (call.size() != 3 && (call.size() != 5 || !call.Is(3, "samples") ||
                           ParseInteger(call[4]) < 0)) {
    return call.FinishWithSyntaxError();
  }
  call.Read([](Call& read, const Entry& entry) {
    if (!entry.exists()) return read.reply().Null();
    read.reply().Integer(kRecordOverheadBytes + std::ssize(read[2]) +
                         static_cast<int64_t>(entry.length()));
  });
}

// WAIT REPLICAS MILLISECONDS: until all replicas have all that was written.
void RunWait(Call& call) {
  const std::optional<int64_t> replicas = ParseInteger(call[1]);
  const std::optional<int64_t> timeout_ms = ParseInteger(call[2]);
  if (!replicas || !timeout_ms || *timeout_ms < 0) {
    return call.FinishWithError(kNotAnInteger);
  }
  // 0 stands for no limit.
  const int64_t wait_ms =
      *timeout_ms == 0 ? kLongestWaitMs : std::min(*timeout_ms, kLongestWaitMs);
  ClusterStore& cluster = call.session().database()->cluster();
  if (cluster.min_backups() < *replicas) cluster.RefreshMembers();
  cluster.WaitReplicated(
      absl::Milliseconds(wait_ms),
      [&call, &cluster, wanted = *replicas](const absl::Status& status) {
        // Redis answers a timeout with a number, too.
        if (!status.ok() && !absl::IsUnavailable(AsReadFailure(status))) {
          return call.FinishWithError(status);
        }
        call.reply().Integer(
            status.ok() ? std::min(wanted, cluster.min_backups()) : 0);
        call.Finish();
      });
}

constexpr Command kKeys[] = {
    {"type", 2, kReads | kOnHeads, kOneKey, "generic",
     "Returns the type of a key, or \"none\"", &RunType},
    {"delex", -2, kUpdating, kOneKey, "string",
     "Deletes a key, with IFEQ or IFNE depending on its value", &RunDelEx},
    {"delifeq", 3, kUpdating, kOneKey, "string",
     "Deletes a key if it has a value", &RunDelIfEq},
    {"memory", -2, kReads | kOnHeads, kKeyAfterSubcommand, "server",
     "MEMORY USAGE returns the bytes that a key takes at each replica",
     &RunMemory},
    {"wait", 3, kReads | kExclusive, kNoKeys, "generic",
     "Waits until all replicas have everything that was written", &RunWait},
};

}  // namespace

std::span<const Command> KeyCommands() { return kKeys; }

}  // namespace whale::gateway
