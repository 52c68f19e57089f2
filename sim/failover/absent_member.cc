#include "sim/failover/absent_member.h"

#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "common/rare_branch.h"
#include "control/core/state/options.h"
#include "control/core/state/policy.h"
#include "proto/shard_counts.h"

namespace whale::sim {
namespace {

constexpr char kAbsentKey[] = "absent-member";
constexpr char kValueBefore[] = "before";
constexpr int64_t kAbsentStepTimeoutNs = 30 * kSecond;
// The reader gets a voucher in this time, and the shortest one ends in it.
constexpr int64_t kAbsentReadingNs = 60 * kMillisecond;

}  // namespace

std::string AbsentMember::Run() {
  World& world = cluster_->world();
  if (!UseFastFailover()) return "the shards get no peer leases";
  reader_ = cluster_->AddClient(SpokenVersions(), /*host=*/0);
  if (!Put(*reader_, kValueBefore))
    return "a put fails before the store is lost";
  const auto& members = EntryOfKey()->members();
  const uint32_t primary = members.Get(0);
  absent_ =
      world.random().Chance(0.5)
          ? primary
          : members.Get(static_cast<int>(world.random().Below(members.size())));
  Get();
  RunFor(kSecond);

  LoseStore();
  const bool restarts =
      !cluster_->setup().fast_failover || world.random().Chance(0.5);
  // Restarted servers remember no lease, so a recovery waits for the longest.
  const uint64_t lease_us =
      restarts ? control::kMaxLeaseUs : cluster_->setup().lease_us;
  world.RunUntil(world.now_ns() + control::CoreOptions().register_grace_ns +
                 static_cast<int64_t>(lease_us) * kMicrosecond * 3 / 2);
  next_get_ns_ = world.now_ns();
  RunFor(kAbsentReadingNs);
  BringBackOthers(restarts);
  if (!RunUntil([this] { return TryToRecover(); }))
    return "the store is not recovered beside an absent member";

  // The recovery has ended all tickets.
  writer_ = cluster_->AddClient();
  const auto serves = [this] {
    return EntryOfKey() != nullptr && EntryOfKey()->active();
  };
  if (!RunUntil(serves)) return "a shard waits for an absent member";
  writer_->core()->OnWatchedMap(*cluster_->coordinator().map());
  if (!Put(*writer_, "after")) return "a put fails beside an absent member";
  is_overwritten_ = true;
  RunFor(kAbsentReadingNs);
  next_get_ns_ = INT64_MAX;
  const std::string who =
      absl::StrCat("server ", absent_, " has missed a recovery, and ");
  if (has_read_old_value_) return who + "returns an old value";
  if (absent_ == primary && Put(*reader_, "too late", kSecond))
    return who + "acknowledges a write";
  return cluster_->Failure();
}

const proto::ShardEntry* AbsentMember::EntryOfKey() const {
  const proto::ClusterMap* map = cluster_->coordinator().map();
  if (map == nullptr || map->shards().empty()) return nullptr;
  return &map->shards(
      PlacementOf(*map).ShardOf(kAbsentKey, HashKey(kAbsentKey)).value());
}

bool AbsentMember::UseFastFailover() {
  if (!cluster_->setup().fast_failover) {
    cluster_->world().Trace("operator: set-policy --failover fast");
    cluster_->coordinator().Ask([](proto::StoredState* state) {
      proto::SetPolicyRequest request;
      request.add_fields("waits_for_lease");
      return control::PlanPolicy(request, state);
    });
  }
  return RunUntil([this] {
    return cluster_->IsWhole() && EntryOfKey()->peer_lease_us() != 0;
  });
}

// The new coordinator has another address, which no server knows yet.
void AbsentMember::LoseStore() {
  RareBranch<"fault: absent-member">();
  cluster_->world().Trace(absl::StrCat("fault: the store is lost, and server ",
                                       absent_, " will miss the recovery"));
  const auto cut = [this](uint32_t node) {
    cluster_->network().CutLink(node, kCoordinatorNode);
    cluster_->network().CutLink(kCoordinatorNode, node);
  };
  cut(reader_->node());
  for (uint32_t id = 1; id <= cluster_->server_count(); ++id) cut(id);
  cluster_->coordinator().Crash();
  cluster_->store().PutBack(std::nullopt);
  // Reports that are on their way must not reach the new one.
  RunFor(kSecond);
  cluster_->coordinator().Start();
}

void AbsentMember::BringBackOthers(bool restarts) {
  for (uint32_t id = 1; id <= cluster_->server_count(); ++id) {
    if (id == absent_) continue;
    cluster_->network().HealLink(id, kCoordinatorNode);
    cluster_->network().HealLink(kCoordinatorNode, id);
    if (!restarts) continue;
    cluster_->CrashServer(id - 1, /*power=*/false);
    cluster_->StartServer(id - 1);
  }
}

bool AbsentMember::TryToRecover() {
  proto::RecoverRequest request;
  const auto plan = cluster_->coordinator().Recover(request);
  if (!plan.ok() ||
      static_cast<size_t>(plan->servers_size()) + 1 < cluster_->server_count())
    return false;
  request.set_confirm(true);
  request.set_accept_loss(true);
  const auto reply = cluster_->coordinator().Recover(request);
  if (!reply.ok() || !reply->stored()) return false;
  cluster_->world().Trace("operator: recovers the store, and accepts a loss");
  return true;
}

bool AbsentMember::Put(ClientNode& client, const std::string& value,
                       int64_t timeout_ns) {
  put_status_.reset();
  client.Submit({.type = client::OperationType::kPut,
                 .key = kAbsentKey,
                 .value = value,
                 .timeout_ns = timeout_ns},
                [this](const client::OperationResult& result) {
                  put_status_ = result.status;
                });
  if (!RunUntil([this] { return put_status_.has_value(); })) return false;
  cluster_->world().Trace(
      absl::StrCat("put of \"", value, "\": ", put_status_->ToString()));
  return put_status_->ok();
}

void AbsentMember::Get() {
  reader_->Submit(
      {.key = kAbsentKey, .replica = absent_, .timeout_ns = kSecond},
      [this, is_late = is_overwritten_](const client::OperationResult& result) {
        has_read_old_value_ |=
            is_late && result.status.ok() && result.value == kValueBefore;
      });
}

bool AbsentMember::RunUntil(const std::function<bool()>& is_done) {
  World& world = cluster_->world();
  const int64_t end_ns = world.now_ns() + kAbsentStepTimeoutNs;
  while (!is_done()) {
    if (world.now_ns() >= end_ns) return false;
    if (world.now_ns() >= next_get_ns_) {
      Get();
      next_get_ns_ = world.now_ns() + 2 * kMillisecond;
    }
    world.RunUntil(world.now_ns() + kMillisecond / 2);
  }
  return true;
}

void AbsentMember::RunFor(int64_t for_ns) {
  const int64_t end_ns = cluster_->world().now_ns() + for_ns;
  RunUntil([&] { return cluster_->world().now_ns() >= end_ns; });
}

}  // namespace whale::sim
