#include "client/sdk/observe_snapshot.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/base/snapshot_reader.h"
#include "client/sdk/conversions.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_impl.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "common/version.h"

namespace whale::client {
namespace {

bool CanAskForSnapshot(Client* client, std::span<const std::string_view> keys) {
  const auto is_valid = [](std::string_view key) {
    return !key.empty() && key.size() <= kMaxKeyBytes;
  };
  return client->cluster().version >= kVersion22 && !keys.empty() &&
         keys.size() <= wire::kMaxSnapshotNames &&
         std::ranges::all_of(keys, is_valid);
}

// `done` gets all pages as one value, and runs inside the client's step.
void FetchSnapshot(Client* client, std::span<const std::string_view> keys,
                   const ReadOptions& options, Done done) {
  auto* const impl = &ClientInternals::ImplOf(*client);
  std::string names;
  for (const std::string_view key : keys)
    wire::AppendName(key, /*wants_head=*/false, &names);
  ReadSnapshot(
      [impl, timeout_ns = impl->TimeoutNs(options.timeout)](
          const SnapshotRequest& request, Done&& sent) {
        impl->core().SubmitSnapshot(request, timeout_ns, std::move(sent));
      },
      {.names = names},
      [done = std::move(done), joined = OperationResult()](
          const absl::StatusOr<SnapshotPart>& part) mutable {
        joined.status = part.status();
        if (part.ok()) {
          joined.value.append(part->bytes);
          joined.watermark = part->watermark;
          if (part->rest_bytes != 0) return true;
        }
        done(std::move(joined));
        return false;
      });
}

// In an outage, gets would only take a second timeout.
bool NeedsGets(const absl::Status& snapshot) {
  return !snapshot.ok() && !absl::IsUnavailable(snapshot) &&
         !absl::IsDeadlineExceeded(snapshot) && !absl::IsCancelled(snapshot);
}

Observations ObservationsIn(const OperationResult& snapshot,
                            std::span<const std::string_view> keys) {
  WHALE_RETURN_IF_ERROR(snapshot.status);
  std::vector<Observation> observations;
  std::string_view bytes = snapshot.value;
  for (const std::string_view key : keys) {
    std::optional<ValueView> found;
    if (!TakeSnapshotEntry(&bytes, &found))
      return absl::InternalError("a server has sent a malformed snapshot");
    OperationResult result{.watermark = snapshot.watermark};
    if (found) {
      TakeValue(*found, &result);
    } else {
      result.status = absl::NotFoundError("");
    }
    WHALE_ASSIGN_OR_RETURN(observations.emplace_back(),
                           ToObservation(std::string(key), std::move(result)));
  }
  return observations;
}

}  // namespace

Observations ObserveSnapshot(Client* client,
                             std::span<const std::string_view> keys,
                             const ReadOptions& options) {
  WHALE_CHECK(client != nullptr);
  if (!CanAskForSnapshot(client, keys))
    return ObserveMany(client, keys, options);
  auto& impl = ClientInternals::ImplOf(*client);
  const OperationResult snapshot = impl.Await([&](Done done) {
    FetchSnapshot(client, keys, options, std::move(done));
  });
  return NeedsGets(snapshot.status) ? ObserveMany(client, keys, options)
                                    : ObservationsIn(snapshot, keys);
}

void ObserveSnapshotAsync(Client* client,
                          std::span<const std::string_view> keys,
                          const ReadOptions& options,
                          absl::AnyInvocable<void(Observations)> done) {
  WHALE_CHECK(client != nullptr);
  if (!CanAskForSnapshot(client, keys))
    return ObserveManyAsync(client, keys, options, std::move(done));
  auto& impl = ClientInternals::ImplOf(*client);
  FetchSnapshot(
      client, keys, options,
      impl.Later([client, options, done = std::move(done),
                  owned = std::vector<std::string>(keys.begin(), keys.end())](
                     const OperationResult& snapshot) mutable {
        const std::vector<std::string_view> all(owned.begin(), owned.end());
        if (!NeedsGets(snapshot.status))
          return done(ObservationsIn(snapshot, all));
        ObserveManyAsync(client, all, options, std::move(done));
      }));
}

}  // namespace whale::client
