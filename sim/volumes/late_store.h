// The store of one process that uses a volume: a simulated client, whose
// requests may be held up for long. A put that is held up may time out first,
// and lands even if its process has died.
//
// A process changes only in steps, and each step ends a request or a timer. The
// store records them, so a second process that repeats them is a copy of the
// first, as from a memory snapshot.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_VOLUMES_LATE_STORE_H_
#define WHALE_SIM_VOLUMES_LATE_STORE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/prng.h"
#include "sim/cluster.h"
#include "volume/core/store.h"

namespace whale::sim {

struct LateStoreOptions {
  double late_chance = 0;  // of a request
  int64_t max_late_ns = 0;
  // Sends the puts that are held up. It outlives all processes.
  std::shared_ptr<ClientNode> courier;
};

class LateStore final : public volume::Store {
 public:
  // The store of a copy has its original's `seed`, and sends nothing before
  // BecomeCopyOf.
  LateStore(Cluster* cluster, LateStoreOptions options, uint64_t seed,
            bool is_copy);
  ~LateStore() override { *is_alive_ = false; }

  void Get(std::string_view key, GetDone done) override;
  void Put(std::string_view key, std::optional<uint64_t> expected_version,
           std::string_view value, PutDone done) override;
  void Pause(volume::Done done) override;
  uint64_t FreshBits() override { return bits_.Next(); }
  uint64_t loss_mark() const override;

  // Runs `action` as a step of the process: not while it sleeps, and not once
  // it has died.
  void After(int64_t delay_ns, volume::Done action);
  // The process stalls, as after SIGSTOP.
  void SleepUntil(int64_t time_ns) { awake_ns_ = time_ns; }
  // Runs after each step.
  void set_on_step(std::function<void()> on_step) {
    on_step_ = std::move(on_step);
  }

  bool can_be_copied() const { return node_->can_be_copied(); }
  // Repeats the original's steps. A request that is then in flight gets the
  // original's reply, or has an unknown outcome.
  // REQUIRES: both processes have begun alike; original.can_be_copied().
  void BecomeCopyOf(const LateStore& original);

 private:
  using Result = client::OperationResult;
  using ResultDone = absl::AnyInvocable<void(const Result&)>;
  using Listeners = std::vector<std::function<void(const Result&)>>;
  struct Request {
    client::OperationType type;
    std::string key;
    std::string value;
    uint64_t expected_version = 0;
  };
  // A request or a timer that has not ended.
  struct Pending {
    ResultDone done;
    // The process and its copies that wait for the reply. Null for a timer.
    std::shared_ptr<Listeners> listeners;
  };
  struct Step {
    uint64_t id;  // of what it has ended
    Result result;
  };

  void Send(Request request, ResultDone done);
  void Listen(uint64_t id, std::shared_ptr<Listeners> listeners);
  // Does nothing if the request has ended by then.
  void EndAfter(int64_t delay_ns, Step step);
  void Run(const Step& step);
  static void Submit(ClientNode* node, const Request& request,
                     std::shared_ptr<Listeners> listeners);

  World* const world_;
  const LateStoreOptions options_;
  const std::shared_ptr<ClientNode> node_;
  const std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
  Prng bits_;
  bool is_repeating_;
  int64_t awake_ns_ = 0;
  std::function<void()> on_step_ = [] {};
  uint64_t last_id_ = 0;
  std::map<uint64_t, Pending> pending_;
  std::vector<Step> steps_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_VOLUMES_LATE_STORE_H_
