#include "tools/load/retention.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/hash.h"
#include "common/status_macros.h"
#include "proto/control.pb.h"

namespace whale::tools {
namespace {

// The cluster's clock may be so far ahead.
constexpr absl::Duration kClockTolerance = absl::Seconds(2);
// A report that arrives so long after an eviction is taken to count it.
constexpr absl::Duration kMaxReportDelay = absl::Milliseconds(500);
constexpr absl::Duration kPauseForReports = absl::Milliseconds(100);

}  // namespace

Retention::Retention(const ClusterFlags& flags, Client* client)
    : flags_(flags), client_(client), before_(client->cluster()) {
  if (before_.evicts) evictions_before_ = CountEvictions(absl::InfinitePast());
}

void Retention::Add(std::string_view key, const WriteOptions& options) {
  if (!before_.evicts) return;
  expiries_[HashKey(key)] =
      std::min(options.expires, absl::Now() + options.lifetime);
}

void Retention::Remove(std::string_view key) { expiries_.erase(HashKey(key)); }

absl::Status Retention::Check() {
  const ClusterInfo now = client_->cluster();
  if (now.loss_mark != before_.loss_mark) {
    return absl::DataLossError(
        "the cluster has lost acknowledged writes meanwhile (see whale "
        "status), perhaps some of these; write them again");
  }
  if (now.evicts && !before_.evicts) {
    return absl::ResourceExhaustedError(
        "the cluster has begun to evict meanwhile, so keys may be gone; write "
        "them again");
  }
  const size_t written = expiries_.size();
  for (ListOptions list{.with_reserved = true}; !expiries_.empty();) {
    WHALE_ASSIGN_OR_RETURN(ListResult page, client_->ListKeys(list));
    for (const ListedKey& key : page.keys) expiries_.erase(HashKey(key.key));
    if (page.cursor.empty()) break;
    list.cursor = std::move(page.cursor);
  }
  const absl::Time limit = absl::Now() + kClockTolerance;
  const auto gone =
      std::count_if(expiries_.begin(), expiries_.end(),
                    [limit](const auto& key) { return key.second > limit; });
  expiries_.clear();
  if (gone == 0 || !MayHaveEvicted()) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      gone, " of the ", written,
      " keys are gone again, because the cluster evicts keys when it is full, "
      "unless clients have deleted them all; give it larger pools or more "
      "servers"));
}

// A server that restarts or dies takes its count along. And a split of a full
// shard leaves keys out without counting them.
bool Retention::MayHaveEvicted() const {
  return !evictions_before_ || client_->cluster().shards != before_.shards ||
         CountEvictions(absl::Now() + kMaxReportDelay) != evictions_before_;
}

// The wait ends, because a silent server is no longer alive after a lease.
std::optional<Retention::Evictions> Retention::CountEvictions(
    absl::Time since) const {
  const auto coordinators = OpenCoordinators(flags_.cluster, flags_.security);
  if (!coordinators.ok()) return std::nullopt;
  for (;; absl::SleepFor(kPauseForReports)) {
    const absl::Time asked = absl::Now();
    const auto status = (*coordinators)->GetStatus(flags_.timeout);
    if (!status.ok()) return std::nullopt;
    Evictions evictions;
    bool are_fresh = true;
    for (const auto& [report, age_us] :
         std::views::zip(status->reports(), status->report_age_us())) {
      const auto is_alive = [&report](const proto::ServerEntry& server) {
        return server.alive() && server.incarnation() == report.incarnation();
      };
      if (std::ranges::none_of(status->map().servers(), is_alive)) continue;
      evictions[report.incarnation()] = report.evicted_keys();
      are_fresh &= asked - absl::Microseconds(age_us) > since;
    }
    if (evictions.empty()) return std::nullopt;
    if (are_fresh) return evictions;
  }
}

}  // namespace whale::tools
