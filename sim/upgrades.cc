#include "sim/upgrades.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/rare_branch.h"
#include "common/version.h"

namespace whale::sim {

Upgrades::Upgrades(Cluster* cluster, uint64_t seed)
    : cluster_(cluster),
      random_(seed ^ 0x696e7374616c6c),
      is_new_(cluster->server_count()) {}

void Upgrades::Start(int64_t duration_ns) {
  WHALE_CHECK(cluster_->setup().server_versions == kOnlyLastVersion);
  max_pause_ns_ = duration_ns / (std::ssize(is_new_) + 2);
  Plan();
}

bool Upgrades::AreOver() const {
  for (size_t i = 0; max_pause_ns_ > 0 && i < is_new_.size(); ++i) {
    const ServerNode& server = cluster_->server(i);
    if (!server.running() || server.is_stopping()) return false;
  }
  return true;
}

void Upgrades::Plan() {
  const uint64_t pause_ns = random_.Below(static_cast<uint64_t>(max_pause_ns_));
  cluster_->world().After(static_cast<int64_t>(pause_ns), [this] {
    if (is_stopped_) return;
    Step();
    Plan();
  });
}

void Upgrades::Step() {
  const auto old = std::ranges::find(is_new_, false);
  if (old != is_new_.end()) {
    const size_t index = random_.Below(is_new_.size());
    if (is_new_[index] && random_.Chance(0.5)) {
      RareBranch<"fault: roll-back">();
      Install(index, /*is_new=*/false);
    } else {
      Install(static_cast<size_t>(old - is_new_.begin()), /*is_new=*/true);
    }
    return;
  }
  // A request may be stored although it fails, so no server goes back now.
  const proto::StoredState* stored = cluster_->store().state();
  if (stored == nullptr || stored->cluster_version() == kReleaseVersions.newest)
    return;
  if (!cluster_->coordinator().RaiseVersion().ok()) return;
  RareBranch<"fault: raise-version">();
  cluster_->world().Trace("operator: raise-version");
}

void Upgrades::Install(size_t index, bool is_new) {
  is_new_[index] = is_new;
  cluster_->world().Trace(absl::StrCat("operator: server ", index + 1,
                                       is_new ? " is upgraded" : " goes back"));
  cluster_->server(index).Install(is_new ? kReleaseVersions : kOnlyLastVersion);
  const auto down_ns = static_cast<int64_t>(random_.Below(100 * kMillisecond));
  cluster_->StopServer(index, [this, index, down_ns] {
    cluster_->world().After(down_ns,
                            [this, index] { cluster_->StartServer(index); });
  });
}

}  // namespace whale::sim
