// As ObserveMany, but reads keys of one group at one moment, so that all
// observations have the same watermark.
//
// If the primary gives no snapshot (proto/snapshot.h), as at cluster version 21
// or for too many bytes, these calls use ObserveMany, and the watermarks may
// differ.
//
// Thread-safety: as the client. Ownership: the keys are copied.
#ifndef WHALE_CLIENT_SDK_OBSERVE_SNAPSHOT_H_
#define WHALE_CLIENT_SDK_OBSERVE_SNAPSHOT_H_

#include <span>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "client/sdk/observe_many.h"
#include "whale/client.h"

namespace whale::client {

Observations ObserveSnapshot(Client* client,
                             std::span<const std::string_view> keys,
                             const ReadOptions& options);
// `done` runs inside Poll.
void ObserveSnapshotAsync(Client* client,
                          std::span<const std::string_view> keys,
                          const ReadOptions& options,
                          absl::AnyInvocable<void(Observations)> done);

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_OBSERVE_SNAPSHOT_H_
