// The store of one process that uses a volume: a simulated client, whose
// requests may be held up for long. A put that is held up may time out first,
// and lands even if its process has died.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_VOLUMES_LATE_STORE_H_
#define WHALE_SIM_VOLUMES_LATE_STORE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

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
  LateStore(Cluster* cluster, LateStoreOptions options);
  ~LateStore() override { *is_alive_ = false; }

  void Get(std::string_view key, GetDone done) override;
  void Put(std::string_view key, std::optional<uint64_t> expected_version,
           std::string_view value, PutDone done) override;
  void Pause(volume::Done done) override;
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

 private:
  using ResultDone = absl::AnyInvocable<void(client::OperationResult)>;
  struct Request {
    client::OperationType type;
    std::string key;
    std::string value;
    uint64_t expected_version = 0;
  };

  void Write(Request request, PutDone done);
  void Send(Request request, ResultDone done);
  static void Submit(ClientNode* node, const Request& request, ResultDone done);

  World* const world_;
  const LateStoreOptions options_;
  const std::shared_ptr<ClientNode> node_;
  const std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
  int64_t awake_ns_ = 0;
  std::function<void()> on_step_ = [] {};
};

}  // namespace whale::sim

#endif  // WHALE_SIM_VOLUMES_LATE_STORE_H_
