#include "tools/load/retention.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/hash.h"
#include "common/status_macros.h"

namespace whale::tools {
namespace {

// The cluster's clock may be so far ahead.
constexpr absl::Duration kClockTolerance = absl::Seconds(2);

}  // namespace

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
  if (gone == 0) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      gone, " of the ", written,
      " keys are gone again, because the cluster evicts keys when it is full; "
      "give it larger pools or more servers"));
}

}  // namespace whale::tools
