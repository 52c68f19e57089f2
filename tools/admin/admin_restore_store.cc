// whale admin restore-store and trust-store: put a copy of the configuration
// store back, so that no shard trusts it too early.
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/clock.h"
#include "common/input_file.h"
#include "common/status_macros.h"
#include "control/core/recovery/restored_store.h"
#include "control/core/state/stored_state.h"
#include "control/core/view/refusals.h"
#include "control/store/file_store.h"
#include "tools/admin/admin_common.h"
#include "tools/admin/store_flags.h"
#include "tools/base/json_text.h"
#include "tools/base/output.h"

namespace whale::tools {
namespace {

struct RestoreStoreFlags : StoreFlags {
  std::string copy;
  absl::Duration timeout = absl::Seconds(30);
  bool overwrite = false;
  bool json = false;
};

using MaybeState = std::optional<proto::StoredState>;

absl::StatusOr<MaybeState> ReadCopy(const std::string& path) {
  if (path.empty()) return MaybeState();
  WHALE_ASSIGN_OR_RETURN(const std::string bytes, ReadBinary(path));
  const auto state = control::DecodeStateFile(bytes);
  const absl::Status status =
      state.ok() ? control::CheckStoredState(*state) : state.status();
  if (status.ok()) return MaybeState(*state);
  return absl::InvalidArgumentError(absl::StrCat(
      path, " is no intact copy of a file DIR/state: ", status.message()));
}

// A leader in a restored snapshot counts until its term is over.
absl::Status Lead(control::ConfigStore& store, absl::Duration timeout) {
  const absl::Time until = absl::Now() + timeout;
  std::string leader;
  absl::StatusOr<bool> leads;
  do {
    leads = store.Campaign(absl::Seconds(1), &leader);
    if (leads.value_or(false)) return absl::OkStatus();
    if (!leads.ok() && !absl::IsUnavailable(leads.status())) break;
    absl::SleepFor(absl::Milliseconds(100));
  } while (absl::Now() < until);
  WHALE_RETURN_IF_ERROR(leads.status());
  return absl::FailedPreconditionError(
      absl::StrCat("the coordinator at ", leader,
                   " leads on this store: stop all coordinators first"));
}

absl::Status CheckMayReplace(const proto::StoredState& present,
                             const proto::StoredState& copy, bool overwrite) {
  if (present.cluster_uuid() != copy.cluster_uuid()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the store belongs to cluster ",
        control::UuidText(present.cluster_uuid()), ", and the copy to ",
        control::UuidText(copy.cluster_uuid()), ": check --store"));
  }
  if (overwrite) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the store has an intact state, which may be newer than the copy: keep "
      "it, or add --overwrite, which undoes later changes of the "
      "configuration");
}

absl::Status RestoreStore(const RestoreStoreFlags& flags) {
  WHALE_RETURN_IF_ERROR(ParsePath(flags.copy).status());
  WHALE_ASSIGN_OR_RETURN(const MaybeState copy, ReadCopy(flags.copy));
  BootClock clock;
  WHALE_ASSIGN_OR_RETURN(const auto store,
                         OpenStoreOf(flags, "restore-store", &clock));
  WHALE_RETURN_IF_ERROR(Lead(*store, flags.timeout));
  const absl::Cleanup resign = [&store] { store->Resign(); };
  WHALE_ASSIGN_OR_RETURN(const MaybeState present, store->Load());
  if (!present && !copy) {
    return absl::FailedPreconditionError(
        "the store is empty: name a COPY, or start a coordinator and run "
        "`whale admin recover`");
  }
  if (present && copy) {
    WHALE_RETURN_IF_ERROR(CheckMayReplace(*present, *copy, flags.overwrite));
  }
  proto::StoredState state = copy ? *copy : *present;
  control::MarkRestored(&state);
  const uint64_t revision = present ? present->revision() : 0;
  // With a lower revision, the servers would take a current copy for an old
  // one.
  state.set_revision(std::max(revision + 1, state.revision()));
  WHALE_RETURN_IF_ERROR(store->CompareAndSwap(revision, state));

  const std::string cluster = control::UuidText(state.cluster_uuid());
  const nlohmann::ordered_json json = {{"store", store->Name()},
                                       {"cluster", cluster},
                                       {"shards", state.shard_count()}};
  Print(flags.json
            ? JsonText(json)
            : absl::StrCat("The store of cluster ", cluster,
                           " is restored. Start the coordinators and all "
                           "servers: each shard waits for all its members.\n"));
  return absl::OkStatus();
}

void RegisterTrustStore(Program& program) {
  Command& command = program.Add(
      "admin trust-store", "Lets shards of a restored store continue",
      "After whale admin restore-store, a shard waits for the pools of all its "
      "members. Use this if one of them is lost. If only that pool knew a "
      "newer configuration, the shard continues from an older state.");
  auto flags = std::make_shared<AdminFlags>();
  auto list = std::make_shared<std::string>();
  AddAdminFlags(&command.options, flags.get());
  command.options.AddArgument("SHARD", list.get(),
                              "numbers, separated by commas");
  command.run = [flags, list] {
    const auto shards = ParseShards(*list);
    if (!shards.ok()) return PrintError(shards.status());
    const auto client = OpenForChange(*flags);
    if (!client.ok()) return PrintError(client.status());
    proto::TrustStoreRequest request;
    request.mutable_shards()->Add(shards->begin(), shards->end());
    return FinishRequest(
        (*client)->Call<control::admin::TrustStore>(request, flags->timeout),
        {}, *flags, **client);
  };
}

}  // namespace

void RegisterRestoreStore(Program& program) {
  Command& command = program.Add(
      "admin restore-store", "Restores the configuration store from a copy",
      "Run it while no coordinator runs. It marks the state as a copy, so that "
      "each shard waits for all its members before it serves. Without COPY, it "
      "marks what etcdctl or kubectl has put back.");
  auto flags = std::make_shared<RestoreStoreFlags>();
  Options& options = command.options;
  AddStoreFlags(&options, flags.get());
  options.AddDuration("timeout", &flags->timeout,
                      "time to wait for the end of the last leader's term");
  options.AddFlag(
      "overwrite", &flags->overwrite,
      "replace an intact state by COPY, which undoes its later changes");
  options.AddFlag("json", &flags->json, "print JSON");
  options.AddArgument(
      "COPY", &flags->copy,
      "file of whale admin save-store, or copy of a file DIR/state",
      /*required=*/false);
  command.run = [flags, &options] {
    // The name of the copy may have come from a variable that is not set.
    if (flags->copy.empty() &&
        (options.HasArgument("--overwrite") || options.HasArgument("COPY"))) {
      return PrintError(absl::InvalidArgumentError(
          "COPY is missing or empty, so nothing was changed; to mark the state "
          "that the store has now, give neither COPY nor --overwrite"));
    }
    const absl::Status status = RestoreStore(*flags);
    return status.ok() ? kExitOk : PrintError(status);
  };
  RegisterTrustStore(program);
}

}  // namespace whale::tools
