// Single clocks step, slew and leap while servers restart, and a client checks
// that a TTL lasts as long as it should.
//
// Each round puts one key, disturbs clocks before or after that, and reads the
// key at all replicas until it is gone. If all clocks step forward while all
// servers are down, that looks like a long outage, so it happens only between
// two keys.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_CLOCK_FAULTS_H_
#define WHALE_SIM_CLOCK_FAULTS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/prng.h"
#include "sim/cluster.h"

namespace whale::sim {

class ClockFaults {
 public:
  ClockFaults(Cluster* cluster, uint64_t seed)
      : cluster_(cluster), random_(seed ^ 0x6a756d70) {}

  // REQUIRES: no other fault stops a process.
  void Start();
  void Stop() { stopped_ = true; }
  // Empty if every TTL had its length.
  const std::string& problem() const { return problem_; }
  uint64_t expired_keys() const { return expired_keys_; }

 private:
  // A step calls Next when it is over.
  using Step = std::function<void()>;

  void BeginRound();
  void ChooseWrongHost();
  void PlanAny();
  void PlanWrongHost();
  void PlanAllClocks();
  void PlanLeap();
  void PlanLateCorrection();
  void PlanLongDisagreement();
  void PlanCoordinatorAhead();
  void Next();

  // These return steps.
  Step Wait(int64_t for_ns);
  Step SetWrongClock(int64_t error_ms);
  Step SlewWrongClock(int64_t ppm);
  Step ShiftAllClocks(int64_t by_ms);
  Step LeapWrongClock(int64_t by_ms);
  // `meanwhile` runs at the start of the outage.
  Step RestartAll(const Step& meanwhile, int64_t down_ns = 100 * kMillisecond);
  Step RestartOne();

  void SetError(SimClock* clock, int64_t error_ms);
  void Put();
  void AwaitWhole();
  void Read();
  void Judge(const client::OperationResult& result, int64_t asked_ns);
  int64_t now_ns() const { return cluster_->world().now_ns(); }

  Cluster* const cluster_;
  Prng random_;
  std::shared_ptr<ClientNode> client_;
  bool stopped_ = false;
  std::deque<Step> steps_;  // that are left of this round
  int64_t shift_ms_ = 0;    // of all wall clocks
  // The clocks of this round's wrong host, with their usual drifts.
  std::vector<std::pair<SimClock*, int64_t>> wrong_;
  // What leaps have added to a wall clock.
  std::map<const SimClock*, int64_t> leapt_ms_;
  std::string key_;
  int64_t ttl_ns_ = 0;
  int64_t put_at_ns_ = 0;       // when its put ended
  int64_t lives_until_ns_ = 0;  // the key must be there before this
  int64_t gone_from_ns_ = 0;    // and absent after this
  uint64_t expired_keys_ = 0;
  std::string problem_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_CLOCK_FAULTS_H_
