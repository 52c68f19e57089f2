#include "sim/clocks/run.h"

#include <optional>

#include "proto/shard_counts.h"
#include "sim/clocks/counter_probe.h"
#include "sim/clocks/lock_probe.h"
#include "sim/clocks/rig.h"
#include "sim/disk_stalls.h"
#include "sim/pick.h"

namespace whale::sim::clocks {
namespace {

constexpr int kClockRounds = 8;

ClusterSetup DrawClockSetup(uint64_t seed, bool syncs_majority) {
  Prng random(seed ^ 0x636c6f636b);
  ClusterSetup setup = ShippedSetup(random);
  setup.max_drift_ppm = Pick<int64_t>(random, {0, 5000, kSlewPpm});
  if (syncs_majority) UseMajoritySyncs(seed, &setup);
  if (random.Chance(kShippedShare)) return setup;
  if (random.Chance(0.7)) RunOnVms(random.Chance(0.6), &setup);
  return setup;
}

class ClockRun {
 public:
  ClockRun(uint64_t seed, bool syncs_majority, FILE* trace)
      : random_(seed ^ 0x74746c),
        rig_(seed, DrawClockSetup(seed, syncs_majority), trace) {
    stalls_.Start();
  }

  Report Go();

 private:
  int64_t UpTo(int64_t max_ns) {
    return static_cast<int64_t>(random_.Below(max_ns));
  }
  // Mostly the primary.
  size_t AnyServer() { return rig_.Member(Pick(random_, {0, 0, 1, 2})); }
  int64_t AnyJumpMs() {
    return Pick<int64_t>(random_, {-3'600'000, -5000, -1500, 1500, 3'600'000});
  }
  void Put();
  void Count();
  void DisturbClocks();
  void DisturbMembers();

  Prng random_;
  Rig rig_;
  DiskStalls stalls_{&rig_.cluster()};
  CounterProbe counter_{&rig_.cluster(), &rig_.checker()};
  std::optional<LockProbe> lock_;
  uint32_t shards_ = 1;
};

void ClockRun::Put() {
  using Form = TtlProbe::Form;
  const Form form = Pick(random_, {Form::kSmall, Form::kLarge, Form::kBatch});
  const int64_t max_ns = Pick<int64_t>(random_, {2, 15, 15}) * kSecond;
  rig_.probe().Put(200 * kMillisecond + UpTo(max_ns), form);
}

// The next fault meets edits at each point of their way.
void ClockRun::Count() {
  for (int64_t gap_ns = kMillisecond; gap_ns > kMicrosecond; gap_ns /= 2) {
    counter_.Increment();
    rig_.Run(UpTo(gap_ns));
  }
}

void ClockRun::DisturbClocks() {
  if (random_.Chance(0.3)) {
    const int64_t by_ms = AnyJumpMs();
    // The coordinator has a host of its own, or that of a server.
    const uint64_t kind = random_.Below(3);
    if (kind != 0) rig_.ShiftClock(by_ms);
    if (kind != 1) rig_.ShiftServerClock(AnyServer(), by_ms);
    if (random_.Chance(0.4)) rig_.Restart({0, 1, 2}, UpTo(kSecond), true);
  }
  if (random_.Chance(0.6)) return;
  // After this put, the one that ends the pause may need no time record.
  Put();
  rig_.AwaitPuts();
  const size_t server = AnyServer();
  const int64_t pause_ns = UpTo(5 * kSecond);
  rig_.cluster().world().After(pause_ns / 100 * 99, [this] { Put(); });
  rig_.Pause(server, pause_ns);
  rig_.Settle();
}

void ClockRun::DisturbMembers() {
  const size_t server = AnyServer();
  const size_t next = (server + 1) % Rig::kServers;
  const int64_t down_ns = UpTo(Pick<int64_t>(random_, {1, 60}) * kSecond / 10);
  const bool with_coordinator = random_.Chance(0.4);
  switch (random_.Below(9)) {
    case 0:
      return rig_.RestartGracefully(server);
    case 1:
      return rig_.MakePrimary(next);
    case 2:
      return rig_.Exclude(server, [this] { Put(); });
    case 3:
      return rig_.Restart({server, next}, down_ns, with_coordinator);
    case 4:
      return rig_.Restart({0, 1, 2}, down_ns, with_coordinator);
    case 5:
      if (shards_ < 3 && rig_.BeginSplit(shards_ + 1)) ++shards_;
      rig_.Run(UpTo(100 * kMillisecond));
      Count();
      break;
    case 6:
      rig_.Mute(server);
      Put();
      rig_.Run(5 * kMillisecond);
      break;
    default:
      break;
  }
  rig_.Restart({server}, down_ns, with_coordinator);
}

Report ClockRun::Go() {
  Cluster& cluster = rig_.cluster();
  // Without the lock, a shard is idle between two puts.
  if (random_.Chance(0.5)) lock_.emplace(&cluster, &rig_.checker());
  for (int i = 0; i < kClockRounds && rig_.checker().problem().empty(); ++i) {
    DisturbClocks();
    if (i == 0 || random_.Chance(0.7)) Put();
    rig_.Run(UpTo(Pick(random_, {kMillisecond, kSecond})));
    if (random_.Chance(0.6)) Count();
    DisturbMembers();
  }
  counter_.Increment();
  rig_.Await("the edits have ended", [this] { return !counter_.is_writing(); });
  if (counter_.edits() == 0) rig_.checker().Complain("no edit has succeeded");
  rig_.Await("the lock has changed hands",
             [this] { return !lock_ || lock_->grants() >= 2; });
  Report report{.problem = rig_.Finish(),
                .trace_hash = cluster.world().trace_hash(),
                .virtual_ns = cluster.world().now_ns(),
                .events = cluster.world().events(),
                .operations = rig_.probe().puts(),
                .answered = rig_.probe().expired(),
                .splits = CountsOf(*cluster.store().state()).kept - 1,
                .changes = cluster.store().changes()};
  report.edits = counter_.edits();
  if (!report.problem.empty()) {
    report.result = rig_.is_stalled() ? Result::kLiveness : Result::kSafety;
  }
  return report;
}

}  // namespace

std::string Describe(uint64_t seed, bool syncs_majority) {
  return "clocks;" + SettingsText(DrawClockSetup(seed, syncs_majority));
}

Report RunScenario(uint64_t seed, bool syncs_majority, FILE* trace) {
  if (trace != nullptr)
    std::fprintf(trace, "%s\n", Describe(seed, syncs_majority).c_str());
  return ClockRun(seed, syncs_majority, trace).Go();
}

}  // namespace whale::sim::clocks
