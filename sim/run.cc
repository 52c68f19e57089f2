#include "sim/run.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "proto/shard_counts.h"
#include "sim/bank.h"
#include "sim/bulk_writer.h"
#include "sim/checkers/durability.h"
#include "sim/checkers/exactly_once.h"
#include "sim/checkers/linearizability.h"
#include "sim/checkers/listings.h"
#include "sim/checkers/lost_writes.h"
#include "sim/checkers/snapshots.h"
#include "sim/checkers/transfers.h"
#include "sim/checkers/updates.h"
#include "sim/clock_faults.h"
#include "sim/disks/old_pools.h"
#include "sim/failover/absent_member.h"
#include "sim/failover/client_copies.h"
#include "sim/failover/false_alarms.h"
#include "sim/failover/holder_copies.h"
#include "sim/failover/paused_hosts.h"
#include "sim/failover/sleeping_writers.h"
#include "sim/final_operations.h"
#include "sim/follower.h"
#include "sim/link_faults.h"
#include "sim/links/reorderer.h"
#include "sim/lister.h"
#include "sim/network/routes.h"
#include "sim/network/second_faults.h"
#include "sim/operator.h"
#include "sim/resizer.h"
#include "sim/scanner.h"
#include "sim/scenario.h"
#include "sim/splitter.h"
#include "sim/stop_faults.h"
#include "sim/store_faults.h"
#include "sim/updater.h"
#include "sim/upgrades.h"

namespace whale::sim {
namespace {

inline constexpr int64_t kQuietNs = 30 * kSecond;
inline constexpr int64_t kFinalNs = 60 * kSecond;

bool IsAShardClockAhead(Cluster* cluster) {
  for (size_t i = 0; i < cluster->server_count(); ++i) {
    ServerNode& server = cluster->server(i);
    if (!server.running()) continue;
    for (const auto& shard : server.server()->last_report().shards()) {
      if (shard.clock_ahead_ms() > 0) return true;
    }
  }
  return false;
}

class Run {
 public:
  Run(uint64_t seed, const Extras& forced, FILE* trace)
      : world_(seed), options_(DrawScenario(seed, forced)) {
    world_.set_trace(trace);
    world_.Trace(Describe(options_));
    cluster_ = std::make_unique<Cluster>(&world_, options_.cluster);
    workload_ = std::make_unique<Workload>(cluster_.get(), options_.workload,
                                           &history_);
    faults_ = std::make_unique<Faults>(cluster_.get(), workload_.get(),
                                       options_.faults);
    pool_faults_ = std::make_unique<PoolFaults>(cluster_.get(), seed,
                                                options_.pool_faults);
    link_faults_ = std::make_unique<LinkFaults>(cluster_.get(), seed);
    clock_faults_ = std::make_unique<ClockFaults>(cluster_.get(), seed);
    operator_ = std::make_unique<Operator>(cluster_.get(), seed);
    reorderer_ = std::make_unique<Reorderer>(cluster_.get(), seed);
    resizer_ = std::make_unique<Resizer>(cluster_.get(), seed);
    routes_ = std::make_unique<Routes>(cluster_.get(), seed);
    second_faults_ = std::make_unique<SecondFaults>(cluster_.get(), seed);
    store_faults_ = std::make_unique<StoreFaults>(cluster_.get(), seed);
    stop_faults_ =
        std::make_unique<StopFaults>(cluster_.get(), workload_.get(), seed);
    upgrades_ = std::make_unique<Upgrades>(cluster_.get(), seed);
    false_alarms_ =
        std::make_unique<FalseAlarms>(cluster_.get(), workload_.get(), seed);
    paused_hosts_ =
        std::make_unique<PausedHosts>(cluster_.get(), workload_.get(), seed);
    copies_ = std::make_unique<ClientCopies>(&world_, workload_.get(), seed);
    sleepers_ = std::make_unique<SleepingWriters>(cluster_.get(),
                                                  workload_.get(), seed);
    holders_ = std::make_unique<HolderCopies>(cluster_.get(), seed);
    lister_ = std::make_unique<Lister>(cluster_.get(), workload_.get(),
                                       &history_, seed);
    follower_ = std::make_unique<Follower>(cluster_.get(), workload_.get(),
                                           &history_, seed);
    updater_ =
        std::make_unique<Updater>(cluster_.get(), workload_.get(), seed,
                                  options_.updates, options_.long_answers);
    if (options_.extras.transfers) {
      bank_ = std::make_unique<Bank>(cluster_.get(), ~seed);
    }
    if (options_.extras.scans) {
      scanner_ =
          std::make_unique<Scanner>(cluster_.get(), workload_.get(), seed);
    }
    if (options_.extras.splits) {
      splitter_ =
          std::make_unique<Splitter>(cluster_.get(), faults_.get(), seed);
    }
    if (forced.bulk_writes) {
      bulk_writer_ = std::make_unique<BulkWriter>(&world_, workload_.get(),
                                                  options_.workload, seed);
    }
    finals_ =
        std::make_unique<FinalOperations>(&world_, workload_.get(), &history_);
  }

  Report Go();

 private:
  bool Fails(Result result, std::string problem) {
    report_.result = result;
    report_.problem = std::move(problem);
    return false;
  }
  // Runs until `done`, at most so long; false if it took longer.
  template <typename Predicate>
  bool RunUntil(int64_t limit_ns, Predicate done);

  bool FormCluster();
  bool AddSpareServers();
  // The shards' life until now, if it was a long one.
  bool Age();
  void FollowAdvice();
  bool FinishRecovery();
  bool FinishMoves();
  bool FinishSplits();
  bool ZonesAreApart();
  bool PowerMayTakeValues() const;
  // Missing values come back, or are given up where they may be lost for good.
  bool FinishMissing();
  // Loses the power and a primary's pool during large writes, several times.
  bool SurviveTornWrites();
  void StartLargePut(const std::string& key);
  ShardId ShardOf(const std::string& key);
  // The servers that hold the key.
  std::vector<uint32_t> HoldersOf(const std::string& key);
  // The versions of the key that losses of power may have taken. `name`: as in
  // the history.
  std::vector<checkers::LostVersions> LostOf(const std::string& name);
  bool Succeeds(const std::string& problem) {
    return problem.empty() || Fails(Result::kLiveness, problem + State());
  }
  bool Safety();
  bool Heal();
  bool FinalReads();
  bool FinalAudit();
  bool FinalLists();
  bool FinalScans();
  void StartDeletes(uint64_t keep_one_in);
  bool MakeRoom();
  bool FinalWrites();
  bool Check();
  bool WaitForFinals(const char* what);
  std::string State();
  bool LogsAreIdentical();

  World world_;
  ScenarioOptions options_;
  checkers::History history_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Workload> workload_;
  std::unique_ptr<Faults> faults_;
  std::unique_ptr<PoolFaults> pool_faults_;
  std::unique_ptr<LinkFaults> link_faults_;
  std::unique_ptr<ClockFaults> clock_faults_;
  std::unique_ptr<Operator> operator_;
  std::unique_ptr<StoreFaults> store_faults_;
  std::unique_ptr<StopFaults> stop_faults_;
  std::unique_ptr<Upgrades> upgrades_;
  std::unique_ptr<FalseAlarms> false_alarms_;
  std::unique_ptr<PausedHosts> paused_hosts_;
  std::unique_ptr<Reorderer> reorderer_;
  std::unique_ptr<ClientCopies> copies_;
  std::unique_ptr<SleepingWriters> sleepers_;
  std::unique_ptr<HolderCopies> holders_;
  std::unique_ptr<Resizer> resizer_;
  std::unique_ptr<Routes> routes_;
  std::unique_ptr<SecondFaults> second_faults_;
  std::unique_ptr<Lister> lister_;
  std::unique_ptr<Scanner> scanner_;  // may be null
  std::unique_ptr<Follower> follower_;
  std::unique_ptr<Updater> updater_;
  std::unique_ptr<Bank> bank_;          // may be null
  std::unique_ptr<Splitter> splitter_;  // may be null
  std::unique_ptr<FinalOperations> finals_;
  std::unique_ptr<BulkWriter> bulk_writer_;  // may be null
  bool has_torn_ = false;
  uint64_t lacking_by_tears_ = 0;  // changes; no update was under way then
  Report report_;
};

template <typename Predicate>
bool Run::RunUntil(int64_t limit_ns, Predicate done) {
  const int64_t end = world_.now_ns() + limit_ns;
  while (!done()) {
    if (!world_.RunOne(end)) return done();
  }
  return true;
}

// The shards' own reports, for liveness failures.
std::string Run::State() {
  std::string text =
      absl::StrCat(cluster_->Failure(), cluster_->coordinator().Warnings(),
                   cluster_->network().Unfinished());
  if (const proto::ClusterMap* map = cluster_->coordinator().map()) {
    for (const proto::ShardEntry& shard : map->shards()) {
      absl::StrAppend(
          &text, "\n  shard ", shard.shard(), " epoch ", shard.epoch(),
          shard.active() ? " active " : " waits: ", shard.why_not());
    }
  }
  for (size_t i = 0; i < cluster_->server_count(); ++i) {
    ServerNode& server = cluster_->server(i);
    if (!server.running()) continue;
    const proto::ServerReport& report = server.server()->last_report();
    absl::StrAppend(&text, "\n  server ", server.node(), " ", report.note());
    for (uint32_t peer : report.dead_peers()) {
      absl::StrAppend(&text, " lost ", peer);
    }
    for (const proto::ShardReport& shard : report.shards()) {
      absl::StrAppend(&text, "\n    ", shard.ShortDebugString());
    }
  }
  return text;
}

bool Run::FormCluster() {
  cluster_->coordinator().Start();
  for (size_t i = 0; i < options_.cluster.Replicas(); ++i) {
    cluster_->StartServer(i);
  }
  const bool formed = RunUntil(30 * kSecond, [this] {
    const proto::ClusterMap* map = cluster_->coordinator().map();
    if (map == nullptr || map->shards().empty()) return false;
    return std::all_of(map->shards().begin(), map->shards().end(),
                       [](const proto::ShardEntry& s) { return s.active(); });
  });
  if (formed) return AddSpareServers();
  return Fails(Result::kLiveness,
               absl::StrCat("the cluster does not form", State()));
}

bool Run::AddSpareServers() {
  operator_->AddSpareServers();
  const bool added = RunUntil(30 * kSecond, [this] {
    return cluster_->store().servers() ==
               static_cast<int>(cluster_->server_count()) &&
           cluster_->coordinator().settled();
  });
  if (!added) return Fails(Result::kLiveness, "servers cannot be added");
  for (size_t i = options_.cluster.Replicas(); i < cluster_->server_count();
       ++i) {
    cluster_->StartServer(i);
  }
  return true;
}

bool Run::Age() {
  while (cluster_->store().changes().stored < options_.earlier_changes) {
    const uint64_t stored = cluster_->store().changes().stored;
    const bool changed =
        SetAnotherPolicy(cluster_.get()) && RunUntil(kFinalNs, [this, stored] {
          return cluster_->store().changes().stored > stored &&
                 cluster_->IsWhole();
        });
    if (changed) continue;
    return Fails(Result::kLiveness,
                 absl::StrCat("no change after ", stored, State()));
  }
  return true;
}

// Two states wait for the operator by design: a pool is too small for a move,
// or the only server with all values has lost its pool.
void Run::FollowAdvice() {
  StartDeletes(/*keep_one_in=*/8);
  if (options_.faults.lose_values && faults_->pools_lost() > 0) {
    operator_->AllowOneSurvivor();
  }
}

bool Run::FinishRecovery() {
  if (!options_.replaces_store) return true;
  world_.RunUntil(world_.now_ns() + kSecond);  // all servers report
  // The operator may have to wait for the longest lease that there can be.
  for (int64_t waited = 0; waited < 2 * kFinalNs; waited += kSecond) {
    const proto::ClusterMap* map = cluster_->coordinator().map();
    const bool is_recovered = map != nullptr && !map->shards().empty();
    world_.RunUntil(world_.now_ns() + kSecond);
    if (is_recovered) return true;
  }
  return Fails(Result::kLiveness,
               absl::StrCat("the store is not recovered", State()));
}

bool Run::FinishMoves() {
  // The status costs far more than an event.
  for (int64_t waited = 0; waited < kFinalNs; waited += kMillisecond) {
    if (operator_->Done()) return true;
    if (waited == 5 * kSecond) FollowAdvice();
    world_.RunUntil(world_.now_ns() + kMillisecond);
  }
  return Fails(Result::kLiveness,
               absl::StrCat("replicas do not reach their servers", State()));
}

bool Run::FinishSplits() {
  if (splitter_ == nullptr) return true;
  for (int64_t waited = 0; waited < kFinalNs; waited += 10 * kMillisecond) {
    if (splitter_->Finish()) return FinishMoves() && ZonesAreApart();
    world_.RunUntil(world_.now_ns() + 10 * kMillisecond);
  }
  return Fails(
      Result::kLiveness,
      absl::StrCat("a split does not end: ", splitter_->State(), State()));
}

bool Run::ZonesAreApart() {
  // A plan has passed over a server that was down. The status advises a balance
  // once that has registered.
  for (int i = 0; i < 10 && !cluster_->CompareZones().ok(); ++i) {
    if (absl::StrContains(cluster_->coordinator().Warnings(),
                          "together; `whale admin balance`")) {
      cluster_->coordinator().Balance();
    }
    world_.RunUntil(world_.now_ns() + kSecond);
    if (!FinishMoves()) return false;
  }
  const checkers::Verdict verdict = cluster_->CompareZones();
  return verdict.ok() || Fails(Result::kSafety, verdict.problem);
}

// A replica that joins for a move is no mirror. If the disks lag, and primary
// and mirrors lose power, it may have only the metadata of the last values.
bool Run::PowerMayTakeValues() const {
  return options_.cluster.disk_interval_ns > 0 && options_.with_operator;
}

bool Run::FinishMissing() {
  // Values that went with a pool a moment ago are not known to be missing
  // before there is a configuration without it.
  const auto none = [this] {
    return options_.faults.lose_values || has_torn_
               ? cluster_->IsWhole()
               : !cluster_->store().lacks_values();
  };
  const bool may_be_lost = has_torn_ || faults_->pools_lost() > 0 ||
                           PowerMayTakeValues() ||
                           pool_faults_->MayHaveTakenValues();
  if (RunUntil(may_be_lost ? 3 * kSecond : kFinalNs, none)) return true;
  // Otherwise no missing write was acknowledged, and its key must lose nothing.
  const bool exceeds_guarantees =
      options_.faults.lose_values || PowerMayTakeValues();
  for (int i = 0; i < kFinalNs / kSecond && may_be_lost; ++i) {
    if (exceeds_guarantees) {
      operator_->GiveUp();
    } else {
      operator_->KeepPrevious();
    }
    operator_->AllowOneSurvivor();
    if (RunUntil(kSecond, none)) return true;
  }
  return Fails(Result::kLiveness, absl::StrCat("values stay missing", State()));
}

void Run::StartLargePut(const std::string& key) {
  const std::string name = absl::StrCat("t", workload_->operations());
  const std::string value = MakeValue(name, 5000);
  // The client may still retry it when the operator acts.
  workload_->Submit(0,
                    {.type = client::OperationType::kPut,
                     .key = key,
                     .value = value,
                     .timeout_ns = world_.Between(kSecond, 5 * kSecond)},
                    name, /*final_read=*/false, [](size_t) {});
}

bool Run::SurviveTornWrites() {
  if (!options_.tears_writes) return true;
  has_torn_ = true;
  const uint64_t lacking = cluster_->store().changes().lacking;
  const std::vector<std::string>& keys = workload_->keys();
  for (const PrimaryFate fate :
       {PrimaryFate::kLost, PrimaryFate::kOld, PrimaryFate::kCorrupt}) {
    if (!FinishMissing()) return false;
    const std::string& key = keys[world_.random().Below(keys.size())];
    // Afterwards the client has a session, which needs the mirror's disk.
    if (world_.random().Chance(0.2)) {
      finals_->Delete(key);
    } else {
      StartLargePut(key);
    }
    if (!RunUntil(kFinalNs, [this] {
          return workload_->Quiet() && cluster_->IsWhole();
        })) {
      return Succeeds("the cluster does not come to rest");
    }
    TearWrites(cluster_.get(), ShardOf(key), fate, [&] {
      StartLargePut(key);
      StartLargePut(keys[world_.random().Below(keys.size())]);
    });
    world_.RunUntil(world_.now_ns() + 100 * kMillisecond);
    if (!FinishMissing()) return false;
    for (const uint32_t server : HoldersOf(key)) finals_->Read(key, server);
    if (!WaitForFinals("reads")) return false;
  }
  lacking_by_tears_ = cluster_->store().changes().lacking - lacking;
  return true;
}

ShardId Run::ShardOf(const std::string& key) {
  return PlacementOf(*cluster_->coordinator().map()).ShardOf(key, HashKey(key));
}

std::vector<uint32_t> Run::HoldersOf(const std::string& key) {
  const auto& members =
      cluster_->coordinator().map()->shards(ShardOf(key).value()).members();
  return {members.begin(), members.end()};
}

bool Run::Safety() {
  if (options_.second_faults > 0 &&
      !Succeeds(second_faults_->Fill(options_.ballast_bytes))) {
    return false;
  }
  if (options_.changes_delays) routes_->Start();
  workload_->Start();
  faults_->Start();
  pool_faults_->Start();
  if (options_.fails_links) link_faults_->Start(options_.checks_progress);
  if (options_.jumps_clocks) clock_faults_->Start();
  if (options_.with_operator) operator_->Start();
  if (options_.replaces_store) store_faults_->Start();
  if (options_.stops_servers) stop_faults_->Start();
  if (options_.upgrades) upgrades_->Start(options_.safety_ns);
  if (options_.false_alarms) false_alarms_->Start();
  if (options_.pauses_hosts) paused_hosts_->Start(options_.first_aim);
  if (options_.reorders_chains) reorderer_->Start();
  if (options_.resizes_from > 0) resizer_->Start(options_.resizes_from);
  if (options_.copies_clients) {
    copies_->Start(options_.safety_ns);
    sleepers_->Start(options_.safety_ns);
    holders_->Start(options_.safety_ns);
  }
  if (options_.with_lister) lister_->Start();
  if (scanner_ != nullptr) scanner_->Start();
  if (options_.with_follower) follower_->Start();
  if (options_.updates > 0) updater_->Start();
  if (bank_ != nullptr) bank_->Start();
  if (splitter_ != nullptr) splitter_->Start();
  if (bulk_writer_ != nullptr) bulk_writer_->Start();
  operator_->RecordLosses(workload_->keys(), &history_);
  if (options_.faults.lose_values) operator_->StartGivingUp();
  for (int i = 0; i < options_.second_faults; ++i) {
    if (!Succeeds(second_faults_->RunEpisode())) return false;
  }
  world_.RunUntil(world_.now_ns() + options_.safety_ns);
  if (!link_faults_->problem().empty()) {
    return Fails(Result::kLiveness, link_faults_->problem());
  }
  if (!clock_faults_->problem().empty()) {
    return Fails(Result::kSafety, clock_faults_->problem());
  }
  if (cluster_->Failure().empty()) return true;
  return Fails(Result::kSafety, cluster_->Failure());
}

bool Run::Heal() {
  workload_->Stop();
  updater_->Stop();
  copies_->Stop();
  sleepers_->Stop();
  holders_->Stop();
  if (bank_ != nullptr) bank_->Stop();
  if (splitter_ != nullptr) splitter_->Stop();
  if (bulk_writer_ != nullptr) bulk_writer_->Stop();
  pool_faults_->Stop();
  link_faults_->Stop();
  clock_faults_->Stop();
  stop_faults_->Stop();
  upgrades_->Stop();
  false_alarms_->Stop();
  paused_hosts_->Stop();
  faults_->Heal();
  operator_->Stop();
  reorderer_->Stop();
  resizer_->Stop();
  routes_->Stop();
  store_faults_->Stop();
  if (RunUntil(kQuietNs, [this] {
        return stop_faults_->AreOver() && upgrades_->AreOver() &&
               workload_->Quiet() && updater_->is_quiet() &&
               (bank_ == nullptr || bank_->is_quiet());
      })) {
    return true;
  }
  return Fails(Result::kLiveness,
               absl::StrCat("operations never end", State()));
}

bool Run::WaitForFinals(const char* what) {
  // Notes of sessions that clients have given up may fill a small pool until
  // these sessions end.
  const int64_t most_ns = kFinalNs + options_.cluster.session_lease_ns;
  if (RunUntil(most_ns, [this] { return finals_->unanswered() == 0; })) {
    return true;
  }
  return Fails(Result::kLiveness,
               absl::StrCat(finals_->unanswered(), " ", what,
                            " get no answer after everything healed; last: ",
                            finals_->last_refusal(), State()));
}

bool Run::FinalReads() {
  for (const std::string& key : workload_->keys()) {
    for (const uint32_t server : HoldersOf(key)) finals_->Read(key, server);
  }
  if (!WaitForFinals("reads")) return false;
  updater_->StartFinalReads();
  return RunUntil(kFinalNs, [this] { return updater_->has_final_values(); }) ||
         Fails(Result::kLiveness, absl::StrCat("updated keys cannot be read: ",
                                               updater_->refusal(), State()));
}

bool Run::FinalAudit() {
  if (bank_ == nullptr) return true;
  bank_->StartFinalAudit();
  return RunUntil(kFinalNs, [this] { return bank_->is_audited(); }) ||
         Fails(Result::kLiveness,
               absl::StrCat("the accounts cannot be read", State()));
}

bool Run::FinalLists() {
  if (!options_.with_lister) return true;
  // The one under way, and one of all that the final reads have found.
  const uint64_t enough = lister_->listed() + 2;
  if (RunUntil(kFinalNs, [&] { return lister_->listed() >= enough; })) {
    return lister_->wrong_type().empty() ||
           Fails(Result::kSafety, lister_->wrong_type());
  }
  return Fails(Result::kLiveness,
               absl::StrCat("keys cannot be listed after everything healed: ",
                            lister_->refusal(), State()));
}

bool Run::FinalScans() {
  if (scanner_ == nullptr) return true;
  const uint64_t enough = scanner_->scanned() + 10;
  const bool works =
      RunUntil(kFinalNs, [&] { return scanner_->scanned() >= enough; });
  scanner_->Stop();
  return works || Fails(Result::kLiveness,
                        absl::StrCat("scans fail after everything healed: ",
                                     scanner_->refusal(), State()));
}

// Deletes must work in a full pool, and make room for puts.
void Run::StartDeletes(uint64_t keep_one_in) {
  if (!options_.fills_pools) return;
  for (const std::string& key : workload_->keys()) {
    if (HashKey(key) % keep_one_in != 0) finals_->Delete(key);
  }
}

bool Run::MakeRoom() {
  StartDeletes(/*keep_one_in=*/2);
  return WaitForFinals("deletes");
}

bool Run::FinalWrites() {
  std::vector<std::string> keys;
  keys.reserve(8);
  for (int i = 0; i < 8; ++i) keys.push_back(absl::StrCat("final", i));
  for (const std::string& key : keys) finals_->Put(key);
  if (!WaitForFinals("writes")) return false;
  for (const std::string& key : keys) {
    for (const uint32_t server : HoldersOf(key)) finals_->Read(key, server);
  }
  return WaitForFinals("reads");
}

std::vector<checkers::LostVersions> Run::LostOf(const std::string& name) {
  const auto& keys = workload_->keys();
  const auto key = std::find_if(keys.begin(), keys.end(), [&](const auto& k) {
    return NameOfKey(k) == name;
  });
  const std::string& text = key == keys.end() ? name : *key;
  const uint64_t hash =
      KeyPlacement{.key_tags = options_.cluster.key_tags}.PlacingHash(
          text, HashKey(text));
  const uint32_t first = options_.cluster.shards;
  std::vector<checkers::LostVersions> lost;
  for (const Cluster::PowerLoss& loss : cluster_->power_losses()) {
    // Any shard that has ever had the key.
    if (RangeOf(loss.shard, first, first).Contains(hash)) {
      lost.push_back(loss.lost);
    }
  }
  return lost;
}

bool Run::LogsAreIdentical() {
  // A shard whose clock is far ahead orders a time record every 100 ms. On a
  // longer route, one is always in flight.
  if (options_.changes_delays && IsAShardClockAhead(cluster_.get()))
    routes_->Shorten();
  // Values of the last writes may still be on their way down the chain.
  world_.RunUntil(world_.now_ns() + kSecond);
  if (!RunUntil(kFinalNs, [this] { return cluster_->LogsAreAtRest(); })) {
    return Fails(Result::kLiveness,
                 absl::StrCat("the logs never end at one LSN", State()));
  }
  const bool lacks_values =
      options_.faults.lose_values || operator_->given_up() > 0;
  const checkers::Verdict verdict = cluster_->CompareLogs(lacks_values);
  if (!verdict.ok()) return Fails(Result::kSafety, verdict.problem);
  return true;
}

bool Run::Check() {
  if (scanner_ != nullptr) {
    report_.scans = scanner_->scanned();
    const checkers::Verdict scans = scanner_->AddTo(&history_);
    if (!scans.ok()) return Fails(Result::kSafety, scans.problem);
  }
  operator_->RecordRestoredValues();
  // Without what was lost, the others must hold.
  checkers::History kept;
  const checkers::Verdict lost = checkers::RemoveLostWrites(
      history_, [this](const std::string& key) { return LostOf(key); }, &kept);
  if (!lost.ok()) return Fails(Result::kSafety, lost.problem);
  for (auto check : {checkers::CheckExactlyOnce, checkers::CheckDurability,
                     checkers::CheckLinearizability, checkers::CheckListings,
                     checkers::CheckSnapshots}) {
    const checkers::Verdict verdict = check(kept);
    if (!verdict.ok()) return Fails(Result::kSafety, verdict.problem);
  }
  const bool lost_power = !cluster_->power_losses().empty();
  if (!follower_->problem().empty() && !lost_power) {
    return Fails(Result::kSafety, follower_->problem());
  }
  // Values that were given up took their answers with them, and so did a loss
  // of power.
  if (updater_->has_final_values() && operator_->given_up() == 0 &&
      !lost_power) {
    const checkers::Verdict updates = checkers::CheckUpdates(
        updater_->keys(),
        cluster_->store().changes().lacking > lacking_by_tears_);
    if (!updates.ok()) return Fails(Result::kSafety, updates.problem);
  }
  if (operator_->given_up() == 0 && !lost_power && !options_.cluster.evicts) {
    const checkers::Verdict holders = holders_->Check();
    if (!holders.ok()) return Fails(Result::kSafety, holders.problem);
  }
  // Eviction takes the keys of a batch one by one.
  if (bank_ != nullptr && !options_.cluster.evicts) {
    const checkers::Verdict transfers =
        checkers::CheckTransfers(bank_->transfers(), lost_power);
    if (!transfers.ok()) return Fails(Result::kSafety, transfers.problem);
  }
  if (cluster_->store().state() == nullptr) return true;  // never formed
  const proto::Policy& policy = cluster_->store().state()->policy();
  const checkers::Verdict verdict = checkers::CheckCopies(
      history_, std::min({policy.mirrors() + 1, policy.min_replicas(),
                          resizer_->min_copies()}));
  if (!verdict.ok()) return Fails(Result::kSafety, verdict.problem);
  return true;
}

Report Run::Go() {
  const bool healthy =
      FormCluster() && Age() && Safety() && Heal() && FinishRecovery() &&
      FinishMoves() && ZonesAreApart() && FinishMissing() && FinishSplits() &&
      MakeRoom() && SurviveTornWrites() && FinalReads() && FinalAudit() &&
      FinalLists() && FinalScans() && FinalWrites() && LogsAreIdentical();
  // Clients' histories must be right also where liveness failed.
  if (healthy || report_.result == Result::kLiveness) Check();
  if (report_.result == Result::kOk && options_.copies_clients) {
    const std::string problem =
        copies_->CheckConnections() + cluster_->Failure();
    if (!problem.empty()) Fails(Result::kLiveness, problem + State());
  }
  if (report_.result == Result::kOk && options_.has_old_pools) {
    const std::string problem = OldPools(cluster_.get()).Run();
    if (!problem.empty()) Fails(Result::kSafety, problem + State());
  }
  if (report_.result == Result::kOk && options_.recovers_at_end) {
    const std::string problem = AbsentMember(cluster_.get()).Run();
    if (!problem.empty()) Fails(Result::kSafety, problem + State());
  }
  report_.trace_hash = world_.trace_hash();
  report_.virtual_ns = world_.now_ns();
  report_.events = world_.events();
  report_.operations = workload_->operations();
  report_.answered = workload_->answered();
  if (options_.workload.further_gets > 0) {
    report_.bundled_values = workload_->bundled_values();
  }
  report_.faults = faults_->counts();
  report_.plans = operator_->accepted();
  report_.resizes = resizer_->resizes();
  report_.given_up = operator_->given_up() + operator_->reverted();
  report_.lists = lister_->listed();
  report_.snapshots = follower_->snapshots();
  report_.updates = updater_->answered();
  report_.edits = updater_->edits();
  if (bank_ != nullptr) report_.transfers = bank_->acknowledged();
  if (splitter_ != nullptr) report_.splits = splitter_->finished();
  report_.changes = cluster_->store().changes();
  report_.power_losses = cluster_->power_losses().size();
  if (options_.has_long_values && HasShippedDefaults(options_.cluster)) {
    report_.costly = cluster_->network().costly_counts();
  }
  return report_;
}

}  // namespace

Report RunScenario(uint64_t seed, const Extras& forced, FILE* trace) {
  return Run(seed, forced, trace).Go();
}

}  // namespace whale::sim
