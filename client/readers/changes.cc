#include "client/readers/changes.h"

#include <string>
#include <utility>

#include "absl/time/clock.h"
#include "common/cluster_clock.h"
#include "common/reserved_keys.h"
#include "proto/wire.h"

namespace whale::client {

absl::Time ExpiryOfGet(uint64_t lifetime_ms, uint64_t expires_ms) {
  if (lifetime_ms == 0) return absl::InfiniteFuture();
  const absl::Time estimated = absl::Now() + absl::Milliseconds(lifetime_ms);
  const absl::Time told =
      absl::FromUnixMillis(static_cast<int64_t>(expires_ms));
  // A shard's clock may be far off.
  const bool is_told = absl::AbsDuration(told - estimated) <=
                       absl::Milliseconds(wire::kMaxClockSkewMs);
  return is_told ? told : estimated;
}

void ChangeCollector::Add(const logstore::RecordHeader& record) {
  const std::string_view key = logstore::KeyOf(record);
  if (!key.starts_with(prefix) || (!with_reserved && IsReservedKey(key))) {
    return;
  }
  const uint64_t batch = logstore::IsMember(record) ? record.request : 0;
  if (std::exchange(last_batch, batch) == batch && batch != 0) {
    changes.back().batch_continues = true;
  }
  Change& change = changes.emplace_back(
      Change{.key = std::string(key), .version = logstore::VersionOf(record)});
  if (logstore::IsTombstone(record)) return;
  change.value = keys_only ? "" : std::string(logstore::ValueOf(record));
  change.typed = logstore::IsTyped(record);
  if (const uint64_t expiry = logstore::ExpiryOf(record); expiry != 0) {
    change.expires = absl::FromUnixMillis(
        ExpiryAsUnixMs(expiry, shard_ms, absl::ToUnixMillis(absl::Now())));
  }
}

}  // namespace whale::client
