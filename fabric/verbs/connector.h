// Makes, connects and destroys queue pairs on other threads.
//
// On RoCE, the step to RTR resolves the peer's MAC address. It blocks for a
// second if the peer does not reply, and the worker must not stall that long.
// Each peer address has one thread at a time, so an unreachable peer delays no
// other. After a time-out, jobs for that address fail at once for a while.
//
// Thread-safety: one caller. Ownership: a job owns its queue pair until it is
// taken back. The destructor waits for the jobs that run.
#ifndef WHALE_FABRIC_VERBS_CONNECTOR_H_
#define WHALE_FABRIC_VERBS_CONNECTOR_H_

#include <infiniband/verbs.h>
#include <pthread.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "fabric/fabric.h"
#include "fabric/verbs/device.h"
#include "fabric/verbs/equipment.h"

namespace whale::fabric::verbs {

class Connector {
 public:
  struct Job {
    ConnectionId connection;
    Equipment equipment;
    // Runs on another thread. kUnavailable: the peer cannot be reached.
    std::function<absl::Status(Equipment*)> run;
    absl::Status result;
  };

  // `wake` is called from any thread when TakeFinished has something new.
  explicit Connector(std::function<void()> wake) : wake_(std::move(wake)) {}
  ~Connector();
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;

  // `peer` is all zeros for a job that needs no peer.
  void Start(const RawGid& peer, Job job);
  // Also starts the jobs that waited for those.
  std::vector<Job> TakeFinished();
  // Blocks until TakeFinished has a job for `peer`. REQUIRES: there is one.
  void Await(const RawGid& peer) { Join(lanes_.at(peer)); }

 private:
  // The jobs for one address. The first one runs.
  struct Lane {
    const Connector* connector = nullptr;
    std::deque<Job> waiting;
    std::optional<Job> running;
    std::optional<pthread_t> thread;
    std::atomic<bool> is_done{false};
    absl::Status unreachable;  // the result of all jobs until `retry_at_ns`
    int64_t retry_at_ns = 0;
  };

  static void* Run(void* lane);
  static void Join(Lane& lane);
  void StartNext(Lane& lane);

  const std::function<void()> wake_;
  std::map<RawGid, Lane> lanes_;
};

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_CONNECTOR_H_
