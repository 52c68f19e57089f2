#include "sim/volumes/run.h"

#include <deque>
#include <functional>
#include <initializer_list>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/rare_branch.h"
#include "sim/faults.h"
#include "sim/pick.h"
#include "sim/stop_faults.h"
#include "sim/volumes/filler.h"
#include "sim/volumes/processes.h"
#include "sim/workload.h"

namespace whale::sim {
namespace {

constexpr int64_t kVolumeFaultsNs = 1200 * kMillisecond;
constexpr int64_t kVolumePatienceNs = 60 * kSecond;
constexpr size_t kMaxOwners = 4;  // at a time

bool CopiesWriters(uint64_t seed) {
  return Prng(seed ^ 0x777269746572).Chance(0.3);
}

bool HasManyDiscards(uint64_t seed) {
  return Prng(seed ^ 0x7a65726f73).Chance(0.25);
}

ClusterSetup DrawVolumeCluster(uint64_t seed, bool syncs_majority) {
  Prng random(seed ^ 0x766f6c756d65);
  ClusterSetup setup;
  setup.shards = 1 + random.Below(2);
  setup.segment_bytes = 32 << 10;
  setup.segment_slots = 12 * setup.shards;
  setup.ring_slots = 64;
  setup.window_bytes = 64 << 10;
  setup.value_buffer_bytes = 256 << 10;
  setup.lease_us = 100'000;
  // The sessions of dead processes would fill these small pools.
  setup.session_lease_ns = 2 * kSecond;
  setup.by_value_max_bytes = Pick<uint64_t>(random, {100, 4096, 4096});
  setup.network.max_delay_ns = Pick<int64_t>(random, {10, 200}) * kMicrosecond;
  DrawSettings(random, &setup);
  if (syncs_majority) UseMajoritySyncs(seed, &setup);
  return setup;
}

FaultOptions DrawServerFaults(Prng& random, const ClusterSetup& setup) {
  FaultOptions faults{
      .mean_pause_ns = 300 * kMillisecond,
      .max_down_ns = 50 * kMillisecond,
      .max_long_ns = static_cast<int64_t>(setup.lease_us) * kMicrosecond +
                     300 * kMillisecond};
  for (const Fault fault :
       {Fault::kCrashServer, Fault::kCrashAllServers, Fault::kLongCrash,
        Fault::kLongPause, Fault::kKillConnection, Fault::kCutBothWays}) {
    faults.enabled[static_cast<size_t>(fault)] = random.Chance(0.25);
  }
  return faults;
}

VolumeStage DrawStage(Cluster* cluster, VolumeHistory* history) {
  Prng& random = cluster->world().random();
  const auto slots = Pick<uint64_t>(random, {8, 8, 16, 32});
  return {.cluster = cluster,
          .history = history,
          .store = {.late_chance = Pick(random, {0.01, 0.05, 0.15}),
                    .max_late_ns =
                        Pick<int64_t>(random, {5, 30, 100}) * kMillisecond,
                    .courier = cluster->AddClient()},
          .layout = {.name = "v",
                     .slots = slots,
                     .page_bytes = 64,
                     .record_bytes = 96,
                     .short_slot_bytes = 96,
                     .unfolded_bytes = Pick<uint64_t>(random, {500, 5000}),
                     .transaction_bytes = slots / 2 * 64},
          .volume_bytes = Pick<uint64_t>(random, {130, 512, 1500}),
          .think_ns = Pick<int64_t>(random, {3, 10}) * kMillisecond};
}

class VolumeRun {
 public:
  VolumeRun(uint64_t seed, bool syncs_majority, FILE* trace)
      : world_(seed),
        cluster_(&world_, DrawVolumeCluster(seed, syncs_majority)),
        copies_writers_(CopiesWriters(seed)) {
    if (HasManyDiscards(seed)) stage_.discard_chance = 0.4;
    world_.set_trace(trace);
    world_.Trace(DescribeVolumes(seed, syncs_majority));
  }

  Report Go();

 private:
  void Start();
  void ChangeWriter();
  void AddOwner(std::unique_ptr<VolumeProcess> owner);
  // Copies the writer of this change, as soon as that is possible. Without
  // `awaits_commit`, that is often during its open.
  void CopyWriter(uint64_t change, bool awaits_commit);
  void KeepExporting();
  // Ends the process. Only another writer may have ended it before.
  void Retire(std::unique_ptr<VolumeProcess> process);
  // Returns false if it takes too long.
  bool Await(const std::function<bool()>& is_done);
  // Returns what has not worked; empty if all has.
  std::string Finish();

  World world_;
  Cluster cluster_;
  const bool copies_writers_;
  // Faults needs one; it never starts.
  checkers::History unused_;
  Workload workload_{&cluster_, {.clients = 0}, &unused_};
  Faults faults_{&cluster_, &workload_,
                 DrawServerFaults(world_.random(), cluster_.setup())};
  StopFaults stops_{&cluster_, &workload_, world_.random().Next()};
  VolumeHistory history_;
  VolumeStage stage_ = DrawStage(&cluster_, &history_);
  PoolFiller filler_{&cluster_};
  std::deque<std::unique_ptr<VolumeProcess>> owners_;  // the newest last
  std::unique_ptr<VolumeProcess> export_;
  uint64_t changes_ = 0;  // of the writer
  bool is_healed_ = false;
};

Report VolumeRun::Go() {
  cluster_.coordinator().Start();
  for (size_t i = 0; i < cluster_.server_count(); ++i) cluster_.StartServer(i);
  owners_.push_back(StartVolumeImport(stage_));
  std::string stalled = "the volume cannot be created";
  if (Await([this] { return owners_.back()->has_succeeded(); })) {
    Start();
    world_.RunUntil(world_.now_ns() + kVolumeFaultsNs);
    stalled = Finish();
  }
  Report report{.problem = cluster_.Failure() + history_.Check(),
                .trace_hash = world_.trace_hash(),
                .virtual_ns = world_.now_ns(),
                .events = world_.events(),
                .operations = history_.commits(),
                .answered = history_.acknowledgements(),
                .faults = faults_.counts(),
                .snapshots = history_.exports(),
                .changes = cluster_.store().changes()};
  if (!report.problem.empty()) {
    report.result = Result::kSafety;
  } else if (!stalled.empty()) {
    report.result = Result::kLiveness;
    report.problem = stalled;
  }
  return report;
}

void VolumeRun::Start() {
  faults_.Start();
  if (world_.random().Chance(0.25)) stops_.Start();
  ChangeWriter();
  KeepExporting();
  if (!world_.random().Chance(0.25)) return;
  const int64_t begin_ns = world_.Between(0, kVolumeFaultsNs / 2);
  world_.After(begin_ns, [this] { filler_.Fill(); });
  world_.After(begin_ns + kVolumeFaultsNs / 2, [this] { filler_.Empty(); });
}

void VolumeRun::ChangeWriter() {
  if (is_healed_) return;
  Prng& random = world_.random();
  if (random.Chance(0.35)) {
    RareBranch<"volume: a writer is killed">();
    world_.Trace("the volume's writer is killed");
    Retire(std::move(owners_.back()));
    owners_.pop_back();
  } else if (random.Chance(0.6)) {
    RareBranch<"volume: a writer sleeps">();
    world_.Trace("the volume's writer sleeps");
    owners_.back()->store().SleepUntil(world_.now_ns() +
                                       world_.Between(0, 200 * kMillisecond));
  }
  const bool imports = random.Chance(0.1);
  world_.Trace(imports ? "an import begins" : "a writer opens the volume");
  AddOwner(imports ? StartVolumeImport(stage_) : StartVolumeWriter(stage_));
  const int64_t max_ns = Pick<int64_t>(random, {10, 100, 300}) * kMillisecond;
  world_.After(world_.Between(0, max_ns), [this] { ChangeWriter(); });
  ++changes_;
  if (!copies_writers_ || imports) return;
  world_.After(random.Chance(0.5) ? 0 : world_.Between(0, max_ns / 2),
               [this, change = changes_, awaits_commit = random.Chance(0.7)] {
                 CopyWriter(change, awaits_commit);
               });
}

void VolumeRun::AddOwner(std::unique_ptr<VolumeProcess> owner) {
  if (owners_.size() == kMaxOwners) {
    Retire(std::move(owners_.front()));
    owners_.pop_front();
  }
  owners_.push_back(std::move(owner));
}

void VolumeRun::CopyWriter(uint64_t change, bool awaits_commit) {
  if (is_healed_ || change != changes_) return;
  std::unique_ptr<VolumeProcess> copy;
  if (!awaits_commit || owners_.back()->has_succeeded())
    copy = owners_.back()->Copy();
  if (copy == nullptr) {
    world_.After(100 * kMicrosecond,
                 [=, this] { CopyWriter(change, awaits_commit); });
    return;
  }
  RareBranch<"volume: a writer is copied">();
  world_.Trace("the volume's writer is copied");
  const auto max_pause_ns =
      Pick<int64_t>(world_.random(), {0, 1, 2, 5}) * stage_.think_ns;
  copy->store().SleepUntil(world_.now_ns() + world_.Between(0, max_pause_ns));
  AddOwner(std::move(copy));
}

void VolumeRun::KeepExporting() {
  if (is_healed_) return;
  if (export_ == nullptr || export_->has_succeeded() ||
      !export_->status().ok()) {
    if (export_ != nullptr) Retire(std::move(export_));
    export_ = StartVolumeExport(stage_);
  }
  world_.After(world_.Between(0, 200 * kMillisecond),
               [this] { KeepExporting(); });
}

void VolumeRun::Retire(std::unique_ptr<VolumeProcess> process) {
  const absl::Status& status = process->status();
  if (absl::IsAborted(status)) RareBranch<"volume: a writer is fenced">();
  // An export may give up.
  if ((!status.ok() && !absl::IsAborted(status) &&
       !absl::IsUnavailable(status)) ||
      (!process->has_copies() &&
       absl::StrContains(status.message(), "a copy of this process"))) {
    history_.Complain(status.ToString());
  }
}

bool VolumeRun::Await(const std::function<bool()>& is_done) {
  const int64_t end_ns = world_.now_ns() + kVolumePatienceNs;
  while (!is_done()) {
    if (!world_.RunOne(end_ns)) return false;
  }
  return true;
}

std::string VolumeRun::Finish() {
  is_healed_ = true;
  stops_.Stop();
  faults_.Heal();
  for (auto& owner : owners_) Retire(std::move(owner));
  Retire(std::move(export_));
  owners_.clear();
  // A put that raises the generation may still be on its way.
  stage_.store.late_chance = 0;
  std::unique_ptr<VolumeProcess> last;
  const auto succeeds = [&](auto start) {
    last = start(stage_);
    return Await([&] {
             if (absl::IsAborted(last->status())) last = start(stage_);
             return last->has_succeeded() || !last->status().ok();
           }) &&
           last->has_succeeded();
  };
  if (succeeds(StartVolumeExport) && succeeds(StartVolumeWriter) &&
      succeeds(StartVolumeWriter)) {
    return "";
  }
  return absl::StrCat("the volume does not work after everything healed: ",
                      last->status().ToString());
}

}  // namespace

std::string DescribeVolumes(uint64_t seed, bool syncs_majority) {
  return absl::StrCat("a volume;",
                      SettingsText(DrawVolumeCluster(seed, syncs_majority)),
                      CopiesWriters(seed) ? " copy-writers" : "",
                      HasManyDiscards(seed) ? " many-discards" : "");
}

Report RunVolumeScenario(uint64_t seed, bool syncs_majority, FILE* trace) {
  return VolumeRun(seed, syncs_majority, trace).Go();
}

}  // namespace whale::sim
