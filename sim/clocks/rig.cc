#include "sim/clocks/rig.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/rare_branch.h"
#include "control/core/change/chain_order.h"
#include "proto/shard_counts.h"

namespace whale::sim::clocks {
namespace {

constexpr int64_t kRigPatienceNs = 120 * kSecond;
// The bound of docs/guarantees.md.
constexpr Shift kFailover{.late_ns = 400 * kMillisecond};
// A clock that is handed over loses the delays of messages.
constexpr Shift kHandOver{.late_ns = 20 * kMillisecond};
// With right clocks: a primary does not record a smaller growth of its lag, and
// hears of other clocks late.
constexpr Shift kFullRestart{.early_ns = 25 * kMillisecond,
                             .late_ns = 200 * kMillisecond};

}  // namespace

ClusterSetup ShippedSetup(Prng& random) {
  ClusterSetup setup{.shards = 1,
                     .segment_bytes = 32 << 10,
                     .segment_slots = 96,
                     .ring_slots = 64,
                     .key_life_ns = 60 * kSecond};
  UseShippedDefaults(random, &setup);
  return setup;
}

void RunOnVms(bool long_lease, ClusterSetup* setup) {
  setup->pauses_stop_clocks = true;
  if (!long_lease) return;
  setup->lease_us = 8'000'000;
  setup->fast_failover = false;
}

Rig::Rig(uint64_t seed, const ClusterSetup& setup, FILE* trace)
    : world_(seed), cluster_(&world_, setup), wanted_shards_(setup.shards) {
  world_.set_trace(trace);
  // All wall clocks are right at first.
  error_ms_ = kClusterBeginsMs -
              static_cast<int64_t>(cluster_.coordinator().TimeOfDayMs());
  cluster_.coordinator().SetClockError(error_ms_);
  cluster_.coordinator().Start();
  for (size_t i = 0; i < kServers; ++i) cluster_.StartServer(i);
  Settle();
}

size_t Rig::Member(int position) {
  const auto& members = cluster_.store().state()->shards(0).members();
  return members[position % members.size()] - 1;
}

void Rig::Run(int64_t for_ns) {
  const int64_t end_ns = world_.now_ns() + for_ns;
  while (checker_.problem().empty() && world_.RunOne(end_ns)) {
  }
}

void Rig::Await(const char* what, absl::FunctionRef<bool()> holds) {
  const int64_t end_ns = world_.now_ns() + kRigPatienceNs;
  while (checker_.problem().empty() && !holds()) {
    if (world_.RunOne(end_ns)) continue;
    is_stalled_ = true;
    checker_.Complain(absl::StrCat("waited in vain until ", what));
  }
}

void Rig::AwaitPuts() {
  Await("puts have ended", [this] { return !probe_.is_writing(); });
}

std::string Rig::Finish() {
  Await("all keys have expired", [this] { return !probe_.has_live_keys(); });
  if (probe_.expired() == 0) checker_.Complain("no put has succeeded");
  return cluster_.Failure() + checker_.problem();
}

void Rig::BeginFault(const std::string& what, Shift shift) {
  world_.Trace("fault: " + what);
  checker_.BeginFault(world_.now_ns(), shift);
}

void Rig::Settle() {
  cluster_.network().HealAllLinks();
  // Replicas report an epoch before they have its first records, and a change
  // may be about to begin.
  Await("all replicas serve", [this] {
    if (!cluster_.IsWhole()) return false;
    const uint64_t changes = cluster_.store().changes().stored;
    Run(150 * kMillisecond);
    return cluster_.IsWhole() && cluster_.store().changes().stored == changes;
  });
  if (!checker_.problem().empty()) return;
  if (CountsOf(*cluster_.store().state()).kept == wanted_shards_) {
    checker_.EndFaults(world_.now_ns());
  }
  probe_.Revisit();
}

void Rig::NoteWrongClock(int64_t by_ns) {
  // Longer than any run. Jumps of centuries would overflow the sum.
  constexpr int64_t kYearNs = kSecond * 3600 * 24 * 365;
  wrong_ns_ = std::min(wrong_ns_ + by_ns, kYearNs);
}

void Rig::ShiftClock(int64_t by_ms) {
  RareBranch<"fault: jump-clock">();
  world_.Trace(absl::StrCat("fault: the clock jumps by ", by_ms, " ms"));
  NoteWrongClock(std::abs(by_ms) * kMillisecond);
  error_ms_ += by_ms;
  cluster_.coordinator().SetClockError(error_ms_);
}

void Rig::ShiftServerClock(size_t server, int64_t by_ms) {
  world_.Trace(absl::StrCat("fault: the clock of server ", server + 1,
                            " jumps by ", by_ms, " ms"));
  NoteWrongClock(std::abs(by_ms) * kMillisecond);
  cluster_.server(server).clock().set_wall_error_ms(server_errors_ms_[server] +=
                                                    by_ms);
}

void Rig::Pause(size_t server, int64_t for_ns) {
  BeginFault(absl::StrCat("pause of server ", server + 1),
             {.late_ns = for_ns + kFailover.late_ns});
  if (cluster_.setup().pauses_stop_clocks) NoteWrongClock(for_ns);
  cluster_.server(server).PauseUntil(world_.now_ns() + for_ns);
  Run(for_ns);
}

// Wrong clocks make keys late by their errors. Keys are early only by what even
// the slowest clock gains in the outage.
Shift Rig::ShiftOfFullRestart(int64_t down_ns) {
  const ClusterSetup& setup = cluster_.setup();
  // A new coordinator may wait for the leases of the last one.
  const int64_t outage_ns =
      down_ns + 2 * static_cast<int64_t>(setup.lease_us) * kMicrosecond;
  int64_t min_ppm = cluster_.coordinator().clock().drift_ppm();
  for (size_t i = 0; i < kServers; ++i) {
    min_ppm = std::min(min_ppm, cluster_.server(i).clock().drift_ppm());
  }
  const int64_t apart_ns =
      (world_.now_ns() + outage_ns) / 1'000'000 * 2 * setup.max_drift_ppm;
  return {.early_ns = kFullRestart.early_ns +
                      outage_ns / 1'000'000 * std::max<int64_t>(min_ppm, 0),
          .late_ns = kFullRestart.late_ns + wrong_ns_ + apart_ns};
}

void Rig::Restart(const std::vector<size_t>& servers, int64_t down_ns,
                  bool with_coordinator) {
  BeginFault(
      absl::StrCat("crash of indexes ", absl::StrJoin(servers, ", "),
                   with_coordinator ? " and the coordinator" : ""),
      servers.size() == kServers ? ShiftOfFullRestart(down_ns) : kFailover);
  if (with_coordinator) cluster_.coordinator().Crash();
  for (const size_t i : servers) cluster_.CrashServer(i, /*power=*/false);
  Run(down_ns);
  if (with_coordinator) cluster_.coordinator().Start();
  for (const size_t i : servers) cluster_.StartServer(i);
  Settle();
}

void Rig::RestartGracefully(size_t server) {
  BeginFault(absl::StrCat("shutdown of server ", server + 1), kFailover);
  cluster_.StopServer(server, [] {});
  Await("a server exits", [&] { return !cluster_.server(server).running(); });
  cluster_.StartServer(server);
  Settle();
}

void Rig::Mute(size_t server) {
  for (size_t i = 0; i < kServers; ++i) {
    if (i == server) continue;
    cluster_.network().CutLink(cluster_.server(server).node(),
                               cluster_.server(i).node());
  }
}

void Rig::Exclude(size_t server, absl::FunctionRef<void()> meanwhile) {
  BeginFault(absl::StrCat("isolation of server ", server + 1), kFailover);
  const uint32_t node = cluster_.server(server).node();
  Mute(server);
  cluster_.network().CutLink(node, kCoordinatorNode);
  Await("a server is excluded", [&] {
    return std::ranges::count(cluster_.store().state()->shards(0).members(),
                              node) == 0;
  });
  meanwhile();
  Settle();
}

void Rig::MakePrimary(size_t server) {
  BeginFault(absl::StrCat("server ", server + 1, " is to lead"), kHandOver);
  proto::SetChainRequest chain;
  for (size_t i = 0; i < kServers; ++i) {
    chain.add_servers(cluster_.server((server + i) % kServers).node());
  }
  Await("the chain is planned", [&] {
    return cluster_.coordinator().Ask([&](proto::StoredState* state) {
      return control::PlanChain(chain, state);
    });
  });
  Await("the server leads", [&] { return Member(0) == server; });
  Settle();
}

bool Rig::BeginSplit(uint32_t shards) {
  proto::SplitRequest request;
  request.set_shards(shards);
  request.set_end_atomicity(true);
  if (!cluster_.coordinator().Split(request).ok()) return false;
  BeginFault("split", kHandOver);
  wanted_shards_ = shards;
  Await("the store has the split",
        [this] { return cluster_.coordinator().settled(); });
  return true;
}

}  // namespace whale::sim::clocks
