#include "volume/turns.h"

#include <algorithm>
#include <utility>

#include "absl/time/clock.h"
#include "common/clock.h"
#include "common/quiet_thread.h"
#include "common/status_macros.h"
#include "volume/session.h"

namespace whale::volume {
namespace {

constexpr absl::Duration kTick = absl::Milliseconds(10);
// A request that hangs must not hide that the cluster is back.
constexpr absl::Duration kBeatTimeout = absl::Seconds(1);

bool HasTurn(Standby::Role role) {
  return role == Standby::Role::kWriter || role == Standby::Role::kReplaced;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Turns>> Turns::Start(const ClientOptions& client,
                                                    const std::string& name,
                                                    StandbyOptions options) {
  WHALE_RETURN_IF_ERROR(CheckName(name));
  WHALE_ASSIGN_OR_RETURN(auto connected, Client::Connect(client));
  auto store = std::make_shared<SdkStore>(std::move(connected));
  WHALE_RETURN_IF_ERROR(Session(store, name, client.timeout).CheckCluster());
  ClientOptions impatient = client;
  impatient.timeout = std::min(client.timeout, kBeatTimeout);
  if (auto other = Client::Connect(impatient); other.ok()) {
    store = std::make_shared<SdkStore>(*std::move(other));
  }
  options.seed = RandomWord();
  auto turns = std::make_unique<Turns>(std::move(store), name, options);
  WHALE_RETURN_IF_ERROR(
      StartQuietThread([self = turns.get()] { self->Run(); }, &turns->thread_));
  return turns;
}

Turns::Turns(std::shared_ptr<SdkStore> store, const std::string& name,
             const StandbyOptions& options)
    : store_(std::move(store)),
      standby_(store_.get(), {.name = name}, options) {}

Turns::~Turns() {
  is_stopping_ = true;
  if (thread_.joinable()) thread_.join();
}

Turns::State Turns::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

void Turns::StandBy() {
  const std::lock_guard lock(mutex_);
  leaving_ = BeatState::kReleased;
  state_.role = Standby::Role::kLeaving;
}

bool Turns::LeaveForGood(BeatState state, absl::Duration timeout) {
  {
    const std::lock_guard lock(mutex_);
    leaving_ = state;
    is_last_turn_ = true;
  }
  for (; !is_stopping_ && timeout > absl::ZeroDuration(); timeout -= kTick) {
    absl::SleepFor(kTick);
  }
  return is_stopping_;
}

void Turns::Run() {
  BootClock clock;
  while (!is_stopping_) {
    {
      const std::lock_guard lock(mutex_);
      if (const auto leaving = std::exchange(leaving_, std::nullopt);
          leaving && HasTurn(standby_.role())) {
        standby_.Leave(*leaving);
      }
      state_ = {standby_.role(), standby_.beat(), standby_.status(),
                standby_.outage()};
      if (is_last_turn_ && state_.role != Standby::Role::kLeaving) break;
    }
    standby_.Tick(clock.NowNs());
    store_->Poll(kTick);
  }
  is_stopping_ = true;
}

void LeaveToStandbys(ClientOptions client, const std::string& name,
                     uint64_t owner) {
  client.timeout = std::min(client.timeout, 2 * kBeatTimeout);
  const auto session = Session::Connect(client, name);
  if (!session.ok()) return;
  Client& connected = (*session)->store().client();
  const std::string key = (*session)->access().layout().BeatKey();
  // The beat first: a claim that comes after the look at the head must stay.
  const absl::StatusOr<ReadResult> old = connected.Get(key);
  if (!old.ok() && !absl::IsNotFound(old.status())) return;
  const absl::StatusOr<Found> found = (*session)->LookUp();
  if (!found.ok() || OwnerOf(found->head) != owner) return;
  connected
      .CompareAndPut(
          key, old.ok() ? old->version : 0,
          EncodeBeat({.owner = owner, .state = BeatState::kReleased}))
      .IgnoreError();
}

}  // namespace whale::volume
