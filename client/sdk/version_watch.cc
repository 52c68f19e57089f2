#include "client/sdk/version_watch.h"

#include <chrono>
#include <utility>

#include "absl/time/time.h"
#include "common/version.h"

namespace whale::client {
namespace {

// The coordinator holds a request for so long, or until the map changes.
constexpr absl::Duration kWatchWait = absl::Seconds(10);
constexpr absl::Duration kWatchTimeout = absl::Seconds(12);
// Between two requests. It spares the coordinator while maps change quickly.
constexpr std::chrono::milliseconds kWatchPause{500};

}  // namespace

VersionWatch::VersionWatch(
    const std::vector<std::string>& coordinators,
    const control::ClientSecurity& security, const proto::ClusterMap& known,
    absl::AnyInvocable<void(proto::ClusterMap)> on_raised)
    : coordinator_(coordinators, security),
      on_raised_(std::move(on_raised)),
      thread_(&VersionWatch::Run, this, known.cluster_version(),
              known.version()) {}

VersionWatch::~VersionWatch() {
  {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
  }
  ending_.notify_one();
  coordinator_.Cancel();
  thread_.join();
}

// Begins with a pause, so that a program which ends soon sends no request.
void VersionWatch::Run(uint32_t cluster_version, uint64_t map_version) {
  while (cluster_version < SpokenVersions().newest && Pause()) {
    absl::StatusOr<proto::ClusterMap> map =
        coordinator_.GetMap(map_version, kWatchWait, kWatchTimeout);
    if (!map.ok()) continue;
    map_version = map->version();
    // A coordinator without its store has no shards, and guesses the version.
    if (map->cluster_version() <= cluster_version || map->shards().empty()) {
      continue;
    }
    cluster_version = map->cluster_version();
    on_raised_(*std::move(map));
  }
}

bool VersionWatch::Pause() {
  std::unique_lock lock(mutex_);
  return !ending_.wait_for(lock, kWatchPause, [this] { return is_ending_; });
}

}  // namespace whale::client
