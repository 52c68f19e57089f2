#include "sim/lister.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/base/key_list.h"
#include "common/rare_branch.h"
#include "proto/listed_type.h"
#include "sim/bank.h"
#include "sim/failover/holder_copies.h"
#include "sim/network/page_timeout.h"
#include "sim/updater.h"

namespace whale::sim {
namespace {

constexpr int64_t kMostBetweenListsNs = 20 * kMillisecond;
constexpr int64_t kMostBetweenPagesNs = kMillisecond;

// REQUIRES: the key is not the bank's, whose values change their types.
bool HasRightType(const client::ListedEntry& entry) {
  const int type =
      entry.listed.flags & (wire::kListedPlain | wire::kListedTyped);
  const bool is_hash = entry.key == "updated-hash";
  if (!is_hash && entry.key != "updated-set") return type == wire::kListedPlain;
  RareBranch<"list: a key is a hash or set">();
  return type == wire::kListedTyped &&
         wire::FirstByteOf(entry.listed) == (is_hash ? 'h' : 's');
}

}  // namespace

void Lister::After(int64_t most_ns, void (Lister::*action)()) {
  const auto pause = static_cast<int64_t>(random_.Below(most_ns));
  cluster_->world().After(pause, [this, action, alive = alive_] {
    if (*alive) (this->*action)();
  });
}

void Lister::Start() { After(kMostBetweenListsNs, &Lister::Begin); }

void Lister::Begin() {
  listing_ = {.begun = workload_->Stamp()};
  cursor_.clear();
  AskForPage();
}

void Lister::AskForPage() {
  if (client_ == nullptr || random_.Chance(0.02)) {
    client_ = cluster_->AddClient();
  }
  client::Operation operation;
  operation.type = client::OperationType::kList;
  operation.value = cursor_;
  operation.most_keys = random_.Below(8);  // 0: as many as fit
  // A page with a small max number of keys never grows.
  if (cluster_->setup().list_step_keys != SIZE_MAX && random_.Chance(0.7)) {
    operation.most_keys = 0;
    operation.with_values = random_.Chance(0.7);
    operation.until_place = random_.Below(2) * random_.Below(wire::kListEnd);
  }
  operation.timeout_ns = PageTimeoutNs(*cluster_);
  client_->Submit(operation, [this, asked = workload_->Stamp(), alive = alive_](
                                 const client::OperationResult& result) {
    if (*alive) TakePage(asked, result);
  });
}

void Lister::TakePage(int64_t asked, const client::OperationResult& result) {
  if (!result.status.ok()) {
    refusal_ = std::string(result.status.message());
    After(10 * kMostBetweenPagesNs, &Lister::AskForPage);
    return;
  }
  const int64_t now = workload_->Stamp();
  client::ForEachEntry(result.value, [&](const client::ListedEntry& entry) {
    if (Bank::Owns(entry.key) || HolderCopies::Owns(entry.key)) return;
    if (!HasRightType(entry)) {
      wrong_type_ = absl::StrCat("key ", NameOfKey(entry.key),
                                 " was listed with a wrong type, in the flags ",
                                 entry.listed.flags);
    }
    if (Updater::IsUpdated(entry.key)) return;
    listing_.keys.push_back({.key = NameOfKey(entry.key),
                             .version = entry.listed.version,
                             .asked = asked,
                             .answered = now});
    if ((entry.listed.flags & wire::kListedValue) != 0) {
      RareBranch<"list: a value comes with its key">();
      listing_.keys.back().value = NameOfValue(entry.value);
    }
  });
  cluster_->world().Note(listing_.keys.size(), listed_);
  cursor_ = client::CursorBehind(result.value);
  if (!cursor_.empty()) {
    After(kMostBetweenPagesNs, &Lister::AskForPage);
    return;
  }
  ++listed_;
  listing_.ended = now;
  history_->AddListing(std::move(listing_));
  After(kMostBetweenListsNs, &Lister::Begin);
}

}  // namespace whale::sim
