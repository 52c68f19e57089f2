#include "sim/volumes/late_store.h"

#include "common/check.h"
#include "common/rare_branch.h"

namespace whale::sim {
namespace {

constexpr int64_t kLateStoreTimeoutNs = 200 * kMillisecond;

client::OperationResult UnknownOutcome() {
  return {.status = absl::DeadlineExceededError("held up")};
}

}  // namespace

LateStore::LateStore(Cluster* cluster, LateStoreOptions options, uint64_t seed,
                     bool is_copy)
    : world_(&cluster->world()),
      options_(std::move(options)),
      node_(cluster->AddClient()),
      bits_(seed ^ 0x62697473),
      is_repeating_(is_copy) {}

void LateStore::Get(std::string_view key, GetDone done) {
  Send({.type = client::OperationType::kGet, .key = std::string(key)},
       [done = std::move(done)](const Result& result) mutable {
         if (result.status.ok()) {
           done(volume::Stored{.value = result.value,
                               .version = result.version});
         } else {
           done(result.status);
         }
       });
}

void LateStore::Put(std::string_view key,
                    std::optional<uint64_t> expected_version,
                    std::string_view value, PutDone done) {
  Send({.type = expected_version ? client::OperationType::kCompareAndPut
                                 : client::OperationType::kPut,
        .key = std::string(key),
        .value = std::string(value),
        .expected_version = expected_version.value_or(0)},
       [done = std::move(done)](const Result& result) mutable {
         if (absl::IsResourceExhausted(result.status)) {
           RareBranch<"volume: a put finds no space">();
         }
         if (!result.status.ok()) return done(result.status);
         done(result.version);
       });
}

void LateStore::Pause(volume::Done done) {
  After(20 * kMillisecond, std::move(done));
}

uint64_t LateStore::loss_mark() const {
  uint64_t mark = 0;
  for (const proto::ShardEntry& shard : node_->core()->map().shards()) {
    mark += shard.lost_epoch();
  }
  return mark;
}

void LateStore::After(int64_t delay_ns, volume::Done action) {
  pending_[++last_id_].done =
      [action = std::move(action)](const Result&) mutable { action(); };
  if (!is_repeating_) EndAfter(delay_ns, {.id = last_id_});
}

void LateStore::BecomeCopyOf(const LateStore& original) {
  WHALE_CHECK(is_repeating_ && steps_.empty());
  node_->BecomeCopyOf(*original.node_);
  for (const Step& step : original.steps_) Run(step);
  WHALE_CHECK(last_id_ == original.last_id_);
  is_repeating_ = false;
  bits_ = Prng(world_->random().Next());
  for (const auto& [id, pending] : original.pending_) {
    if (pending.listeners == nullptr) {
      EndAfter(0, {.id = id});
      continue;
    }
    Listen(id, pending.listeners);
    EndAfter(world_->random().Chance(0.5) ? 0 : kLateStoreTimeoutNs,
             {id, UnknownOutcome()});
  }
}

void LateStore::Send(Request request, ResultDone done) {
  pending_[++last_id_].done = std::move(done);
  if (is_repeating_) return;
  auto listeners = std::make_shared<Listeners>();
  Listen(last_id_, listeners);
  if (!world_->random().Chance(options_.late_chance)) {
    Submit(node_.get(), request, std::move(listeners));
    return;
  }
  if (world_->random().Chance(0.4)) {
    RareBranch<"volume: a request times out before it arrives">();
    EndAfter(0, {last_id_, UnknownOutcome()});
  }
  world_->After(
      world_->Between(0, options_.max_late_ns),
      [courier = std::weak_ptr(options_.courier), request = std::move(request),
       listeners = std::move(listeners)] {
        if (const auto node = courier.lock()) {
          Submit(node.get(), request, listeners);
        }
      });
}

void LateStore::Listen(uint64_t id, std::shared_ptr<Listeners> listeners) {
  listeners->emplace_back(
      [this, id, is_alive = is_alive_](const Result& result) {
        if (*is_alive) EndAfter(0, {id, result});
      });
  pending_.at(id).listeners = std::move(listeners);
}

void LateStore::EndAfter(int64_t delay_ns, Step step) {
  world_->After(delay_ns,
                [this, is_alive = is_alive_, step = std::move(step)]() mutable {
                  if (!*is_alive || !pending_.contains(step.id)) return;
                  if (world_->now_ns() >= awake_ns_) return Run(step);
                  EndAfter(awake_ns_ - world_->now_ns(), std::move(step));
                });
}

void LateStore::Run(const Step& step) {
  auto ended = pending_.extract(step.id);
  WHALE_CHECK(!ended.empty());
  steps_.push_back(step);
  ended.mapped().done(step.result);
  on_step_();
}

void LateStore::Submit(ClientNode* node, const Request& request,
                       std::shared_ptr<Listeners> listeners) {
  node->Submit({.type = request.type,
                .key = request.key,
                .value = request.value,
                .expected_version = request.expected_version,
                .timeout_ns = kLateStoreTimeoutNs},
               [listeners = std::move(listeners)](const Result& result) {
                 for (const auto& listener : *listeners) listener(result);
               });
}

}  // namespace whale::sim
