#include "sim/failover/sleeping_writers.h"

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/rare_branch.h"

namespace whale::sim {
namespace {

constexpr int kSleepers = 10;
constexpr int64_t kUntilResumedNs = 3600 * kSecond;

}  // namespace

void SleepingWriters::Start(int64_t duration_ns) {
  for (int i = 0; i < kSleepers; ++i) {
    cluster_->world().After(static_cast<int64_t>(random_.Below(duration_ns)),
                            [this] { Begin(); });
  }
}

void SleepingWriters::Stop() {
  is_stopped_ = true;
  for (const Sleeper& sleeper : sleepers_) {
    SetRepliesCut(sleeper.writer, false);
    const Then resume = [this, &sleeper] {
      workload_->client(sleeper.writer).Resume();
    };
    if (!sleeper.early_copy) {
      resume();
      continue;
    }
    workload_->client(*sleeper.early_copy).Resume();
    Put(*sleeper.early_copy, sleeper.key, 1, resume);
  }
}

void SleepingWriters::Begin() {
  if (is_stopped_) return;
  const auto& keys = workload_->keys();
  Sleeper& sleeper =
      sleepers_.emplace_back(Sleeper{.key = keys[random_.Below(keys.size())],
                                     .writer = workload_->AddIdleClient(0)});
  Get(sleeper.writer, sleeper.key, [this, &sleeper] {
    if (is_stopped_ || !workload_->client(sleeper.writer).can_be_copied())
      return;
    if (random_.Chance(0.5)) {
      sleeper.early_copy = CopyOf(sleeper.writer);
      workload_->client(*sleeper.early_copy)
          .PauseUntil(cluster_->world().now_ns() + kUntilResumedNs);
    }
    Put(sleeper.writer, sleeper.key, 2,
        [this, &sleeper] { LoseReply(sleeper); });
  });
}

void SleepingWriters::LoseReply(const Sleeper& sleeper) {
  if (is_stopped_) return;
  SetRepliesCut(sleeper.writer, true);
  Put(sleeper.writer, sleeper.key, 1, [] {});
  cluster_->world().After(kMillisecond, [this, &sleeper] {
    cluster_->network().KillConnectionsOf(
        workload_->client(sleeper.writer).node());
    if (!is_stopped_) Sleep(sleeper);
  });
}

void SleepingWriters::Sleep(const Sleeper& sleeper) {
  RareBranch<"client: sleeps beside its copy">();
  World& world = cluster_->world();
  ClientNode& writer = workload_->client(sleeper.writer);
  world.Trace(absl::StrCat("node ", writer.node(), " sleeps during a put"));
  // A writer that is only cut off keeps its ticket, however long that lasts.
  if (sleeper.early_copy)
    writer.PauseWithClockUntil(world.now_ns() + kUntilResumedNs);
  // The get shows the checkers the version that the put has got.
  const bool is_copied = !sleeper.early_copy && writer.can_be_copied();
  const size_t reader =
      is_copied ? CopyOf(sleeper.writer) : workload_->AddIdleClient(0);
  Get(reader, sleeper.key, [this, &sleeper, reader, is_copied] {
    if (is_copied && !is_stopped_) Put(reader, sleeper.key, 1, [] {});
  });
}

void SleepingWriters::SetRepliesCut(size_t client, bool are_cut) {
  const uint32_t node = workload_->client(client).node();
  for (size_t i = 0; i < cluster_->server_count(); ++i) {
    if (are_cut) {
      cluster_->network().CutLink(cluster_->server(i).node(), node);
    } else {
      cluster_->network().HealLink(cluster_->server(i).node(), node);
    }
  }
}

size_t SleepingWriters::CopyOf(size_t client) {
  const size_t copy = workload_->AddIdleClient(0);
  workload_->client(copy).BecomeCopyOf(workload_->client(client));
  return copy;
}

void SleepingWriters::Get(size_t client, const std::string& key,
                          const Then& then) {
  workload_->Submit(client, {.key = key, .timeout_ns = 2 * kSecond}, "",
                    /*final_read=*/false, [then](size_t) { then(); });
}

void SleepingWriters::Put(size_t client, const std::string& key, int count,
                          const Then& then) {
  WHALE_CHECK(count > 0);
  const std::string name = absl::StrCat("sleep", puts_++);
  const std::string value = MakeValue(name, 16);
  workload_->Submit(client,
                    {.type = client::OperationType::kPut,
                     .key = key,
                     .value = value,
                     .timeout_ns = 10 * kSecond},
                    name, /*final_read=*/false,
                    [this, client, key, count, then](size_t) {
                      if (count == 1) return then();
                      Put(client, key, count - 1, then);
                    });
}

}  // namespace whale::sim
