// As Client::Observe, for many keys whose gets share their requests.
//
// The observations are in the order of the keys. If one get fails, the call
// fails. Thread-safety: as the client. Ownership: the keys are copied.
#ifndef WHALE_CLIENT_SDK_OBSERVE_MANY_H_
#define WHALE_CLIENT_SDK_OBSERVE_MANY_H_

#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "whale/client.h"

namespace whale::client {

using Observations = absl::StatusOr<std::vector<Observation>>;

Observations ObserveMany(Client* client, std::span<const std::string_view> keys,
                         const ReadOptions& options);
// `done` runs inside Poll.
void ObserveManyAsync(Client* client, std::span<const std::string_view> keys,
                      const ReadOptions& options,
                      absl::AnyInvocable<void(Observations)> done);

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_OBSERVE_MANY_H_
