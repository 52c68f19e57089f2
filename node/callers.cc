#include "node/callers.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <string>
#include <string_view>

#include "common/dial_target.h"

namespace whale::node {

absl::StatusOr<tickets::Secret> Callers::Check(const fabric::Event& event,
                                               wire::Hello* hello) const {
  const auto refuse = [](std::string_view why) {
    return absl::PermissionDeniedError(std::string(why));
  };
  if (event.length_bytes < offsetof(wire::Hello, purpose)) {
    return refuse("not a hello of this protocol");
  }
  std::memcpy(hello, event.data,
              std::min<size_t>(event.length_bytes, sizeof(*hello)));
  if (hello->magic != wire::kHelloMagic) {
    return refuse("not a hello of this protocol");
  }
  const VersionRange& spoken = runtime_->options.versions;
  if (!spoken.Has(hello->version)) {
    return refuse(WhyNoCommonVersion(
        "the caller", {hello->version, hello->version}, "the server", spoken));
  }
  if (event.length_bytes != sizeof(*hello)) {
    return refuse("not a hello of this protocol");
  }
  if (hello->to_server != runtime_->options.id.value()) {
    return refuse(std::string(kMeantForAnother) + "server");
  }
  if (std::memcmp(hello->cluster_uuid,
                  runtime_->pool->geometry().cluster_uuid.data(),
                  sizeof(hello->cluster_uuid)) != 0) {
    return refuse(std::string(kMeantForAnother) + "cluster");
  }
  if (hello->to_incarnation != runtime_->options.incarnation.value()) {
    return refuse("meant for an earlier life of this server");
  }
  return tickets::CheckHello(runtime_->keys, *hello);
}

void Callers::OnConnectRequest(const fabric::Event& event) {
  wire::Hello hello{};
  const absl::StatusOr<tickets::Secret> secret = Check(event, &hello);
  if (!secret.ok()) {
    const absl::string_view why = secret.status().message();
    runtime_->fabric->Reject(event.connection, {why.data(), why.size()});
  } else if (hello.purpose == wire::Purpose::kClient) {
    clients_->OnConnectRequest(event, hello, *secret,
                               peers_->reserved_connections());
  } else if (hello.purpose == wire::Purpose::kDelivery ||
             hello.purpose == wire::Purpose::kChain) {
    peers_->OnConnectRequest(event, hello, *secret);
  } else {
    runtime_->fabric->Reject(event.connection, "unknown purpose");
  }
}

}  // namespace whale::node
