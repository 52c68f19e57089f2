#include "control/store/open_store.h"

#include <algorithm>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/status_macros.h"
#include "control/store/etcd_members.h"
#include "control/store/etcd_store.h"
#include "control/store/file_store.h"
#include "control/store/kubernetes/secret_store.h"

namespace whale::control {
namespace {

// No cluster's keys may lie among those of another's coordinators.
absl::Status CheckPrefix(const std::string& prefix) {
  if (prefix.size() <= 200 && prefix.starts_with('/') &&
      !prefix.ends_with('/') &&
      std::all_of(prefix.begin(), prefix.end(), absl::ascii_isgraph) &&
      !absl::StrContains(prefix + "/", "/coordinators/")) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "--store-prefix must be a path such as /whale-staging: at most 200 "
      "characters, no spaces, no / at its end, and no part \"coordinators\"");
}

absl::StatusOr<std::unique_ptr<ConfigStore>> OpenEtcd(
    std::string_view addresses, std::string name, StoreOptions options) {
  WHALE_RETURN_IF_ERROR(CheckPrefix(options.prefix));
  if (options.prefix != kDefaultStorePrefix) {
    absl::StrAppend(&name, " under ", options.prefix);
  }
  WHALE_ASSIGN_OR_RETURN(const EtcdAddress address,
                         ParseEtcdAddress(addresses));
  WHALE_ASSIGN_OR_RETURN(std::unique_ptr<EtcdClient> client,
                         EtcdClient::Create(address, options.security));
  options.only_store_host = OnlyStoreHost(address);
  return std::make_unique<EtcdStore>(std::move(client), options,
                                     std::move(name));
}

}  // namespace

proto::StoredCoordinator StoreOptions::Self() const {
  proto::StoredCoordinator own;
  own.set_address(advertise);
  own.set_oldest_version(versions.oldest);
  own.set_newest_version(versions.newest);
  own.set_machine(machine);
  own.set_id(id);
  own.set_only_store_host(only_store_host);
  own.set_http_port(http_port);
  return own;
}

absl::StatusOr<std::unique_ptr<ConfigStore>> OpenConfigStore(
    std::string_view spec, const StoreOptions& options) {
  constexpr std::string_view kFile = "file:";
  constexpr std::string_view kEtcd = "etcd:";
  constexpr std::string_view kKubernetes = "kubernetes:";
  if (!spec.starts_with(kEtcd) && options.prefix != kDefaultStorePrefix) {
    return absl::InvalidArgumentError(
        "--store-prefix applies only to etcd; give each cluster a directory or "
        "Secret of its own");
  }
  if (spec.starts_with(kKubernetes)) {
    return OpenSecretStore(std::string(spec.substr(kKubernetes.size())),
                           options);
  }
  if (spec.substr(0, kFile.size()) == kFile) {
    return FileStore::Open(std::string(spec.substr(kFile.size())));
  }
  if (spec.substr(0, kEtcd.size()) == kEtcd) {
    return OpenEtcd(spec.substr(kEtcd.size()), std::string(spec), options);
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "'", WithoutPassword(spec),
      "' is no configuration store; use file:DIR, kubernetes:NAME or "
      "etcd:http://HOST:PORT,..."));
}

}  // namespace whale::control
