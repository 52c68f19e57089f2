// Takes turns as the writer of a volume: a Standby on a thread and a client of
// its own, so that nothing else in the process delays the beat.
//
// Thread-safety: any threads.
#ifndef WHALE_VOLUME_TURNS_H_
#define WHALE_VOLUME_TURNS_H_

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "volume/core/standby.h"
#include "volume/sdk_store.h"
#include "whale/client.h"

namespace whale::volume {

class Turns {
 public:
  struct State {
    Standby::Role role = Standby::Role::kLooking;
    Beat beat;
    absl::Status status;
    absl::Status outage = {};
  };

  // Errors: those of CheckName, Client::Connect, Session::CheckCluster and
  // StartQuietThread.
  static absl::StatusOr<std::unique_ptr<Turns>> Start(
      const ClientOptions& client, const std::string& name,
      StandbyOptions options);
  // Only for Start.
  Turns(std::shared_ptr<SdkStore> store, const std::string& name,
        const StandbyOptions& options);
  ~Turns();

  State state() const;
  // Ends the turn if there is one, and begins no further one. Returns false if
  // the standbys could not be told within `timeout`.
  bool LeaveForGood(BeatState state, absl::Duration timeout);
  // As Standby::Leave with kReleased.
  void StandBy();

 private:
  void Run();

  const std::shared_ptr<SdkStore> store_;
  Standby standby_;  // belongs to the thread
  mutable std::mutex mutex_;
  State state_;
  std::optional<BeatState> leaving_;
  bool is_last_turn_ = false;
  std::atomic<bool> is_stopping_ = false;
  std::jthread thread_;
};

// For a writer without --standby that has stopped gracefully: lets standbys
// follow it, unless another writer has. Gives up soon, and reports nothing.
void LeaveToStandbys(ClientOptions client, const std::string& name,
                     uint64_t owner);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_TURNS_H_
