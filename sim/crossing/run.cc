#include "sim/crossing/run.h"

#include <algorithm>
#include <array>
#include <functional>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/shard_counts.h"
#include "sim/crossing/aged.h"
#include "sim/crossing/events.h"
#include "sim/crossing/row.h"
#include "sim/crossing/small_pools.h"

namespace whale::sim {
namespace crossing {
namespace {

ClusterSetup DrawSetup(uint64_t seed) {
  Prng random(seed ^ 0x63726f7373);
  ClusterSetup setup;
  setup.servers = 4;
  setup.replicas = random.Chance(0.6) ? 3 : 2;
  setup.shards = 2 + random.Below(2);
  setup.segment_bytes = 32 << 10;
  // Enough for two splits, wherever the replicas are.
  setup.segment_slots = 9 * (setup.shards + 2);
  setup.ring_slots = 64;
  // Values are at all replicas, so one survivor has them.
  setup.by_value_max_bytes = 16 << 10;
  setup.window_bytes = 64 << 10;
  setup.value_buffer_bytes = 256 << 10;
  setup.lease_us = kLeaseNs / kMicrosecond;
  setup.key_tags = true;
  setup.key_life_ns = 3600 * kSecond;
  // The sessions of dead processes would fill these small pools.
  setup.session_lease_ns = 20 * kSecond;
  setup.network.retry_ns = kLeaseNs / 2;
  setup.network.max_delay_ns = (random.Chance(0.5) ? 10 : 200) * kMicrosecond;
  DrawSettings(random, &setup);
  return setup;
}

// Forms the cluster of as many servers as there are replicas.
void Form(Stage& stage, Admin& admin) {
  for (uint32_t id = 1; id <= stage.cluster().setup().Replicas(); ++id) {
    stage.Start(id);
  }
  admin.Heal();
}

void AwaitAll(Stage& stage, const Rows& rows, const char* to_do,
              const std::function<bool(const Row&)>& has_done) {
  for (const auto& row : rows) {
    stage.Await(absl::StrCat(row->name(), " to ", to_do),
                [&] { return has_done(*row); });
  }
}

void AwaitNewResults(Stage& stage, const Rows& rows, bool of_writers) {
  const int64_t since_ns = stage.now_ns();
  AwaitAll(stage, rows, "work after all has healed", [&](const Row& row) {
    return (row.writes() && !of_writers) || row.settled_ns() >= since_ns;
  });
}

// Reads each key once.
class FinalReader final : public Row {
 public:
  explicit FinalReader(Stage* stage) : Row(stage, "the final read", 1) {}

  bool is_ready() const override {
    return state_.size() == stage().ledger().writes().size();
  }
  const FinalState& state() const { return state_; }

 private:
  void Step() override {
    const auto& keys = stage().ledger().writes();
    const auto next = state_.empty() ? keys.begin()
                                     : keys.upper_bound(state_.rbegin()->first);
    if (next == keys.end()) return;
    Read(next->first, [this, key = next->first](const absl::Status& status,
                                                Found found, uint64_t) {
      if (status.ok()) state_[key] = found;
      EndStep(status);
    });
  }

  FinalState state_;
};

Report ReportOf(Stage& stage, const Admin& admin, const Rows& rows) {
  Report report{.result = stage.judge().result(),
                .problem = stage.judge().problem(),
                .trace_hash = stage.world().trace_hash(),
                .virtual_ns = stage.now_ns(),
                .events = stage.world().events(),
                .plans = admin.accepted(),
                .changes = stage.cluster().store().changes()};
  for (const auto& row : rows) {
    report.operations += row->steps();
    report.answered += row->successes();
  }
  if (const proto::StoredState* state = admin.stored()) {
    report.splits = CountsOf(*state).kept - CountsOf(*state).first;
  }
  return report;
}

// Runs the rows through `script`, which finds a healthy cluster.
Report Play(Stage& stage, Admin& admin, const Rows& rows,
            const std::function<void()>& script) {
  stage.set_on_rollback([&rows] {
    for (const auto& row : rows) row->OnRollback();
  });
  for (const auto& row : rows) row->Start();
  AwaitAll(stage, rows, "begin", [](const Row& row) { return row.is_ready(); });
  if (!stage.judge().has_failed()) script();
  admin.FinishPlans();
  AwaitNewResults(stage, rows, /*of_writers=*/true);
  for (const auto& row : rows) {
    if (row->writes()) row->Stop();
  }
  AwaitAll(stage, rows, "stop",
           [](const Row& row) { return !row.writes() || !row.is_busy(); });
  FinalReader reader(&stage);
  reader.Start();
  stage.Await("the final reads", [&] { return reader.is_ready(); });
  AwaitNewResults(stage, rows, /*of_writers=*/false);
  for (const auto& row : rows) {
    if (!stage.judge().has_failed()) row->Finish(reader.state());
  }
  stage.CheckCluster();
  return ReportOf(stage, admin, rows);
}

// The second one is null for a single event.
std::pair<const Event*, const Event*> EventsOf(uint64_t seed) {
  const std::span<const Event> events = Events();
  const uint64_t second = seed / events.size() % (events.size() + 1);
  return {&events[seed % events.size()],
          second == 0 ? nullptr : &events[second - 1]};
}

// Those that lose no write, which locks need.
const Event& EventForAged(uint64_t seed) {
  constexpr std::array<std::string_view, 4> kNames = {
      "failover", "graceful-restart", "old-pool", "full-pool"};
  return *std::ranges::find(Events(), kNames.at(seed % kNames.size()),
                            &Event::name);
}

void Cross(const Event& first, const Event* second, const Scene& alone) {
  const auto run = [](const Event& event, const Scene& scene) {
    if (scene.stage.judge().has_failed()) return;
    scene.stage.world().Trace(absl::StrCat("event: ", event.name));
    event.run(scene);
  };
  if (second == nullptr || alone.stage.random().Chance(0.3)) {
    run(first, alone);
    if (second != nullptr) run(*second, alone);
    return;
  }
  Scene inner = alone;
  inner.overlaps = true;
  Scene outer = inner;
  outer.meanwhile = [&] { run(*second, inner); };
  run(first, outer);
}

}  // namespace
}  // namespace crossing

std::string DescribeCrossing(uint64_t seed) {
  const auto [first, second] = crossing::EventsOf(seed);
  const ClusterSetup setup = crossing::DrawSetup(seed);
  return absl::StrCat(first->name, second == nullptr ? " alone" : " + ",
                      second == nullptr ? "" : second->name, "; ", setup.shards,
                      " shards of ", setup.replicas, " replicas;",
                      SettingsText(setup));
}

Report RunCrossingScenario(uint64_t seed, FILE* trace) {
  World world(seed);
  world.set_trace(trace);
  const ClusterSetup setup = crossing::DrawSetup(seed);
  world.Trace(DescribeCrossing(seed));
  crossing::Stage stage(&world, setup);
  crossing::Admin former(&stage);
  crossing::Form(stage, former);
  for (uint32_t id = setup.replicas + 1; id <= setup.servers; ++id) {
    crossing::AddNewServer(stage, former, id);
  }
  former.FinishPlans();
  crossing::Admin admin(&stage);
  Report report = crossing::Play(stage, admin, crossing::MakeRows(&stage), [&] {
    stage.TakeSnapshot();
    stage.Sleep(world.Between(1, 2) * crossing::kLeaseNs);
    const auto events = crossing::EventsOf(seed);
    crossing::Cross(*events.first, events.second, {stage, admin});
  });
  if (report.result != Result::kOk) {
    report.problem = absl::StrCat(DescribeCrossing(seed), ": ", report.problem);
  }
  return report;
}

Report RunSmallPoolsScenario(uint64_t seed, FILE* trace) {
  World world(seed);
  world.set_trace(trace);
  ClusterSetup setup = crossing::DrawSetup(seed);
  crossing::SmallPools::Adjust(&setup);
  crossing::Stage stage(&world, setup);
  crossing::Admin admin(&stage);
  crossing::SmallPools pools(&stage, &admin);
  crossing::Form(stage, admin);
  return crossing::Play(stage, admin, crossing::MakeKeyRows(&stage),
                        [&pools] { pools.Run(); });
}

Report RunAgedScenario(uint64_t seed, FILE* trace) {
  World world(seed);
  world.set_trace(trace);
  ClusterSetup setup = crossing::DrawSetup(seed);
  crossing::Aging::Adjust(&setup);
  world.Trace(absl::StrCat("aged;", SettingsText(setup)));
  crossing::Stage stage(&world, setup);
  crossing::Admin admin(&stage);
  crossing::Form(stage, admin);
  crossing::Rows rows = crossing::MakeRows(&stage);
  crossing::AddLockRows(&stage, &rows);
  rows.push_back(crossing::MakeMirrorRow(&stage));
  std::vector<const crossing::Row*> watchers;
  for (const auto& row : rows) {
    if (row->watches()) watchers.push_back(row.get());
  }
  auto owned = std::make_unique<crossing::Aging>(&stage, &admin, watchers);
  crossing::Aging& aging = *owned;
  rows.push_back(std::move(owned));
  return crossing::Play(stage, admin, rows, [&] {
    aging.Run();
    const crossing::Event& event = crossing::EventForAged(seed);
    // A large value may be only at the primary and in the pool that is put
    // back. It is missing if the primary returns last, and that ends watches.
    if (std::string_view(event.name) == "old-pool" &&
        crossing::kAgedValueBytes > setup.by_value_max_bytes) {
      stage.judge().Begin(crossing::Excuse::kFeedGap);
    }
    crossing::Cross(event, nullptr, {stage, admin});
  });
}

}  // namespace whale::sim
