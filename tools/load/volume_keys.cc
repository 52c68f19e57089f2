#include "tools/load/volume_keys.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "common/printable.h"
#include "common/reserved_keys.h"
#include "common/status_macros.h"
#include "volume/core/layout.h"

namespace whale::tools {
namespace {

std::string HeadKeyOf(const std::string& name) {
  return volume::Layout{.name = name}.HeadKey();
}

// After the tag, a slot's key has its number first, and a page's ends with "/"
// and more.
std::string VolumeNameIn(std::string_view key) {
  constexpr size_t kTagAt = kReservedPrefix.size() + 1;
  if (key.size() <= kTagAt) return "";
  if (key[kTagAt] == volume::FirstSlotsPrefix()[kTagAt]) {
    return std::string(volume::NameInSlotKey(key));
  }
  key.remove_prefix(kTagAt + 1);
  return std::string(key.substr(0, key.find('/')));
}

}  // namespace

absl::Status VolumeKeyLoader::Put(const std::string& key,
                                  std::string_view value,
                                  const WriteOptions& options) {
  const std::string name = VolumeNameIn(key);
  if (!volume::CheckName(name).ok() || options.typed ||
      options.lifetime != absl::InfiniteDuration()) {
    return absl::InvalidArgumentError(
        absl::StrCat(QuotedInput(key), ": ", CheckOrdinaryKey(key).message()));
  }
  WHALE_ASSIGN_OR_RETURN(Target* const target, TargetOf(name));
  if (target->exists) return Compare(key, value, target);
  if (key == HeadKeyOf(name)) {
    target->head = value;
    target->written = {};
    return absl::OkStatus();
  }
  if (!target->head) target->written.push_back(key);
  return loader_->Put(key, value, options);
}

absl::StatusOr<VolumeKeyLoader::Target*> VolumeKeyLoader::TargetOf(
    const std::string& name) {
  const auto known = targets_.find(name);
  if (known != targets_.end()) return &known->second;
  const std::string key = HeadKeyOf(name);
  const absl::StatusOr<HeadResult> head = client_->Head(key);
  if (!head.ok() && !absl::IsNotFound(head.status())) return head.status();
  Target& target = targets_[name];
  if (head.ok()) {
    target.exists = IsLiveVolumeHead(key, head->value_bytes);
    target.head_version = head->version;
  }
  return &target;
}

absl::Status VolumeKeyLoader::Compare(const std::string& key,
                                      std::string_view value, Target* target) {
  if (target->differs) return absl::OkStatus();
  WHALE_ASSIGN_OR_RETURN(const Observation stored, client_->Observe(key));
  target->differs = !stored.found || stored.found->value != value;
  if (!target->differs) loader_->Count(key, value);
  return absl::OkStatus();
}

absl::StatusOr<std::string> VolumeKeyLoader::Complete(const std::string& name,
                                                      const Target& target) {
  if (target.exists) {
    return target.differs
               ? "the cluster has it with other contents, which "
                 "stay; to replace it, run `whale volume delete` first, which "
                 "discards what was written to it after the dump"
               : "";
  }
  if (!target.head) {
    // A later volume of this name would take them for its own.
    for (const std::string& key : target.written) {
      const absl::Status status = client_->Delete(key).status();
      if (!status.ok() && !absl::IsNotFound(status)) return status;
    }
    return "its head is missing; load all of a `whale dump --pool`";
  }
  const std::string key = HeadKeyOf(name);
  const absl::Status status =
      client_->CompareAndPut(key, target.head_version, *target.head).status();
  if (absl::IsFailedPrecondition(status)) {
    return "another program has created it meanwhile, and it stays; to replace "
           "it, run `whale volume delete` first, which discards that program's "
           "writes";
  }
  WHALE_RETURN_IF_ERROR(status);
  loader_->Count(key, *target.head);
  return "";
}

absl::Status VolumeKeyLoader::Finish() {
  WHALE_RETURN_IF_ERROR(loader_->Drain());
  std::vector<std::string> refusals;
  for (const auto& [name, target] : targets_) {
    WHALE_ASSIGN_OR_RETURN(const std::string why, Complete(name, target));
    if (why.empty()) continue;
    refusals.push_back(absl::StrCat("volume ", name, " is not loaded: ", why));
  }
  if (refusals.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrJoin(refusals, ". "));
}

}  // namespace whale::tools
