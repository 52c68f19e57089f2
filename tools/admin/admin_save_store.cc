// whale admin save-store: copies the configuration store into a file.
#include <sys/stat.h>

#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "common/input_file.h"
#include "common/replacement_file.h"
#include "common/status_macros.h"
#include "control/core/state/stored_state.h"
#include "control/core/view/refusals.h"
#include "control/store/file_store.h"
#include "tools/admin/admin_common.h"
#include "tools/admin/store_flags.h"
#include "tools/base/json_text.h"
#include "tools/base/output.h"

namespace whale::tools {
namespace {

struct SaveStoreFlags : StoreFlags {
  std::string copy;
  absl::Duration timeout = absl::Seconds(30);
  bool json = false;
};

absl::StatusOr<proto::StoredState> StateToSave(const SaveStoreFlags& flags) {
  // A running coordinator locks a file store, but replaces its file atomically.
  if (absl::string_view dir = flags.store; absl::ConsumePrefix(&dir, "file:")) {
    WHALE_ASSIGN_OR_RETURN(const std::string bytes,
                           ReadBinary(absl::StrCat(dir, "/state")));
    return control::DecodeStateFile(bytes);
  }
  BootClock clock;
  WHALE_ASSIGN_OR_RETURN(const auto store,
                         OpenStoreOf(flags, "save-store", &clock));
  const absl::Time deadline = absl::Now() + flags.timeout;
  auto loaded = store->Load();
  // etcd may be electing a leader.
  while (absl::IsUnavailable(loaded.status()) && absl::Now() < deadline) {
    absl::SleepFor(absl::Milliseconds(100));
    loaded = store->Load();
  }
  WHALE_ASSIGN_OR_RETURN(const auto state, loaded);
  if (state) return *state;
  return absl::FailedPreconditionError(
      absl::StrCat("the store ", store->Name(),
                   " is empty; check --store and --store-prefix"));
}

// A replaced file keeps its mode.
absl::Status CheckCopyIsPrivate(const std::string& path) {
  struct stat old = {};
  if (stat(path.c_str(), &old) != 0 ||
      (S_ISREG(old.st_mode) && (old.st_mode & (S_IRWXG | S_IRWXO)) == 0)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      path,
      " exists and is not a private file, but a copy gives full access "
      "to the cluster; name a new file"));
}

absl::Status SaveStore(const SaveStoreFlags& flags) {
  WHALE_RETURN_IF_ERROR(ParsePath(flags.copy).status());
  WHALE_RETURN_IF_ERROR(CheckCopyIsPrivate(flags.copy));
  WHALE_ASSIGN_OR_RETURN(const proto::StoredState state, StateToSave(flags));
  WHALE_RETURN_IF_ERROR(control::CheckStoredState(state));
  WHALE_RETURN_IF_ERROR(ReplaceFile(flags.copy, control::EncodeStateFile(state),
                                    0600, DirectorySync::kIfSupported));
  const std::string cluster = control::UuidText(state.cluster_uuid());
  const nlohmann::ordered_json json = {{"cluster", cluster},
                                       {"revision", state.revision()}};
  Print(flags.json ? JsonText(json)
                   : absl::StrCat("saved revision ", state.revision(),
                                  " of the store of cluster ", cluster, "\n"));
  return absl::OkStatus();
}

}  // namespace

void RegisterSaveStore(Program& program) {
  Command& command = program.Add(
      "admin save-store", "Copies the configuration store into a file",
      "Coordinators can keep running. whale admin restore-store reads the "
      "file. Keep it secret: it gives full access to the cluster.");
  auto flags = std::make_shared<SaveStoreFlags>();
  AddStoreFlags(&command.options, flags.get());
  command.options.AddDuration("timeout", &flags->timeout,
                              "time to wait for the store");
  command.options.AddFlag("json", &flags->json, "print JSON");
  command.options.AddArgument("COPY", &flags->copy, "file to write");
  command.run = [flags] {
    const absl::Status status = SaveStore(*flags);
    return status.ok() ? kExitOk : PrintError(status);
  };
}

}  // namespace whale::tools
