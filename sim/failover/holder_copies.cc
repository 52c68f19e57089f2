#include "sim/failover/holder_copies.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/rare_branch.h"

namespace whale::sim {
namespace {

constexpr int kCopiedLocks = 3;
constexpr int kCopiesOfHolder = 2;
constexpr int kRenewalsOfLock = 30;  // by all its holders together
constexpr int64_t kCopiedLockTtlNs = 3600 * kSecond;
constexpr int64_t kMaxRenewalPauseNs = 50 * kMillisecond;

}  // namespace

void HolderCopies::Start(int64_t duration_ns) {
  for (int i = 0; i < kCopiedLocks; ++i) {
    cluster_->world().After(static_cast<int64_t>(random_.Below(duration_ns)),
                            [this] { Acquire(); });
  }
}

int64_t HolderCopies::DrawNs(int64_t max_ns) {
  return 1 + static_cast<int64_t>(random_.Below(max_ns >> random_.Below(8)));
}

void HolderCopies::Acquire() {
  Lock* const lock = &locks_.emplace_back(absl::StrCat("lock-", locks_.size()));
  lock->renewals_left = kRenewalsOfLock;
  Holder* const holder = &lock->holders.emplace_back(
      cluster_->AddClient(), client::LockCore("", kCopiedLockTtlNs));
  holder->core.Acquire(/*wait_ns=*/0, holder->now_ns);
  Send(lock, holder);
}

void HolderCopies::Send(Lock* lock, Holder* holder) {
  if (is_stopped_ || lock->renewals_left-- <= 0) return;
  client::LockCore& core = holder->core;
  holder->now_ns = std::max(holder->now_ns, core.NextDeadlineNs());
  holder->sent =
      core.TakeRequest(holder->now_ns, holder->node->core()->FreshBits());
  WHALE_CHECK(holder->sent.has_value());
  client::Operation put{.type = client::OperationType::kPut,
                        .key = lock->key,
                        .value = core.owner(),
                        .timeout_ns = 2 * kSecond};
  if (holder->sent->step == client::LockCore::Step::kTake) {
    put.if_absent = true;
  } else {
    WHALE_CHECK(holder->sent->step == client::LockCore::Step::kRenew);
    put.value = core.next_owner();
    put.if_value = core.owner();
    if (random_.Chance(0.5)) put.timeout_ns = DrawNs(2 * kMillisecond);
  }
  holder->node->Submit(
      put, [this, lock, holder](const client::OperationResult& result) {
        OnReply(lock, holder, result);
      });
}

void HolderCopies::OnReply(Lock* lock, Holder* holder,
                           const client::OperationResult& result) {
  WHALE_CHECK(holder->sent.has_value());
  const uint64_t id = holder->sent->id;
  holder->sent.reset();
  client::LockCore& core = holder->core;
  core.OnReply(id, {.status = result.status, .version = result.version},
               holder->now_ns);
  if (core.phase() != client::LockCore::Phase::kHeld) return;
  World& world = cluster_->world();
  if (lock->holders.size() > 1) {
    holder->has_renewed_alone |=
        result.status.ok() && core.owner() != lock->shared_value;
  } else if (random_.Chance(0.25)) {
    world.After(DrawNs(kMaxRenewalPauseNs),
                [this, lock] { TakeSnapshot(lock); });
  }
  world.After(DrawNs(kMaxRenewalPauseNs),
              [this, lock, holder] { Send(lock, holder); });
}

void HolderCopies::TakeSnapshot(Lock* lock) {
  const Holder& original = lock->holders.front();
  if (is_stopped_ || lock->holders.size() > 1 ||
      original.core.phase() != client::LockCore::Phase::kHeld ||
      !original.node->can_be_copied()) {
    return;
  }
  RareBranch<"lock: a holder is copied">();
  World& world = cluster_->world();
  world.Trace(absl::StrCat("the holder of ", lock->key, " is copied"));
  lock->shared_value = original.core.next_owner();
  for (int i = 0; i < kCopiesOfHolder; ++i) {
    Holder* const copy = &lock->holders.emplace_back(original);
    copy->node = cluster_->AddClient();
    copy->node->BecomeCopyOf(*original.node);
    world.After(DrawNs(kMaxRenewalPauseNs), [this, lock, copy] {
      if (!copy->sent) return Send(lock, copy);
      OnReply(lock, copy,
              {.status = absl::DeadlineExceededError("the original has it")});
    });
  }
}

checkers::Verdict HolderCopies::Check() const {
  for (const Lock& lock : locks_) {
    if (std::ranges::count_if(lock.holders, &Holder::has_renewed_alone) > 1) {
      return {absl::StrCat("two copies of a holder have renewed ", lock.key)};
    }
    if (std::ranges::all_of(lock.holders, [](const Holder& holder) {
          return holder.core.phase() == client::LockCore::Phase::kLost;
        })) {
      return {absl::StrCat("no holder has kept ", lock.key, ": ",
                           lock.holders.front().core.status().message())};
    }
  }
  return {};
}

}  // namespace whale::sim
