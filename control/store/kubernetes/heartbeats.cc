#include "control/store/kubernetes/heartbeats.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/crc32c.h"
#include "common/status_macros.h"

namespace whale::control {
namespace {

constexpr int64_t kForgetTerms = 100;

}  // namespace

Heartbeats::Heartbeats(KubernetesApi* api, const std::string& store,
                       const StoreOptions* options)
    : api_(api),
      options_(options),
      store_(store),
      own_(absl::StrCat(store, "-",
                        absl::Hex(ExtendCrc32c(0, options->advertise.data(),
                                               options->advertise.size())))) {}

absl::Status Heartbeats::Send(const std::string& election) {
  KubernetesApi::Object lease;
  lease["metadata"]["labels"][kStoreLabel] = store_;
  lease["metadata"]["annotations"] = {
      {"whale-election", election},
      {"whale-namespace", api_->own_namespace()},
      {"whale-coordinator",
       absl::Base64Escape(options_->Self().SerializeAsString())}};
  lease["spec"] = {
      {"holderIdentity", options_->advertise},
      {"renewTime", absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ", absl::Now(),
                                     absl::UTCTimeZone())}};
  return api_->Apply(KubernetesApi::kLease, own_, std::move(lease)).status();
}

void Heartbeats::Leave() {
  api_->Delete(KubernetesApi::kLease, own_).IgnoreError();  // it goes stale
}

absl::StatusOr<std::vector<Heartbeats::Sign>> Heartbeats::Read() {
  using Api = KubernetesApi;
  WHALE_ASSIGN_OR_RETURN(const Api::Object leases,
                         api_->List(Api::kLease, kStoreLabel, store_));
  const int64_t now_ns = options_->clock->NowNs();
  const int64_t term_ns = absl::ToInt64Nanoseconds(options_->term);
  std::vector<Sign> fresh;
  std::string stale;
  std::unique_lock lock(mutex_);
  std::map<std::string, Sign> before = std::exchange(by_name_, {});
  for (const Api::Object& lease : leases) {
    // A copied Lease has the address of a coordinator of the original cluster.
    const std::string origin =
        Api::TextAt(lease, "/metadata/annotations/whale-namespace");
    if (!origin.empty() && origin != api_->own_namespace()) continue;
    const std::string name = Api::TextAt(lease, "/metadata/name");
    Sign& sign = by_name_[name];
    sign.version = Api::TextAt(lease, "/spec/renewTime");
    sign.seen_ns =
        sign.version == before[name].version ? before[name].seen_ns : now_ns;
    sign.election = Api::TextAt(lease, "/metadata/annotations/whale-election");
    const bool is_valid = sign.coordinator.ParseFromString(
        Api::BytesAt(lease, "/metadata/annotations/whale-coordinator"));
    if (!is_valid || sign.coordinator.address().empty()) continue;
    if (now_ns - sign.seen_ns < term_ns) fresh.push_back(sign);
    if (now_ns - sign.seen_ns > kForgetTerms * term_ns) stale = name;
  }
  lock.unlock();
  if (!stale.empty()) api_->Delete(Api::kLease, stale).IgnoreError();
  return fresh;
}

}  // namespace whale::control
