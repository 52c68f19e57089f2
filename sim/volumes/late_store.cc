#include "sim/volumes/late_store.h"

#include "common/rare_branch.h"

namespace whale::sim {

LateStore::LateStore(Cluster* cluster, LateStoreOptions options)
    : world_(&cluster->world()),
      options_(std::move(options)),
      node_(cluster->AddClient()) {}

void LateStore::Get(std::string_view key, GetDone done) {
  Send({.type = client::OperationType::kGet, .key = std::string(key)},
       [done = std::move(done)](client::OperationResult result) mutable {
         if (result.status.ok()) {
           done(volume::Stored{.value = std::move(result.value),
                               .version = result.version});
         } else {
           done(result.status);
         }
       });
}

void LateStore::Put(std::string_view key,
                    std::optional<uint64_t> expected_version,
                    std::string_view value, PutDone done) {
  Write({.type = expected_version ? client::OperationType::kCompareAndPut
                                  : client::OperationType::kPut,
         .key = std::string(key),
         .value = std::string(value),
         .expected_version = expected_version.value_or(0)},
        std::move(done));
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
  world_->After(delay_ns, [this, is_alive = is_alive_,
                           action = std::move(action)]() mutable {
    if (!*is_alive) return;
    if (world_->now_ns() < awake_ns_) {
      After(awake_ns_ - world_->now_ns(), std::move(action));
      return;
    }
    action();
    on_step_();
  });
}

void LateStore::Write(Request request, PutDone done) {
  Send(std::move(request),
       [done = std::move(done)](const client::OperationResult& result) mutable {
         if (absl::IsResourceExhausted(result.status)) {
           RareBranch<"volume: a put finds no space">();
         }
         if (result.status.ok()) {
           done(result.version);
         } else {
           done(result.status);
         }
       });
}

void LateStore::Send(Request request, ResultDone done) {
  ResultDone deliver = [this, is_alive = is_alive_, done = std::move(done)](
                           client::OperationResult result) mutable {
    if (!*is_alive) return;
    After(0, [done = std::move(done), result = std::move(result)]() mutable {
      done(std::move(result));
    });
  };
  if (!world_->random().Chance(options_.late_chance)) {
    Submit(node_.get(), request, std::move(deliver));
    return;
  }
  if (world_->random().Chance(0.4)) {
    RareBranch<"volume: a request times out before it arrives">();
    deliver({.status = absl::DeadlineExceededError("held up")});
    deliver = [](const client::OperationResult&) {};
  }
  world_->After(
      world_->Between(0, options_.max_late_ns),
      [courier = std::weak_ptr(options_.courier), request = std::move(request),
       deliver = std::move(deliver)]() mutable {
        if (const auto node = courier.lock()) {
          Submit(node.get(), request, std::move(deliver));
        }
      });
}

void LateStore::Submit(ClientNode* node, const Request& request,
                       ResultDone done) {
  node->Submit({.type = request.type,
                .key = request.key,
                .value = request.value,
                .expected_version = request.expected_version,
                .timeout_ns = 200 * kMillisecond},
               std::move(done));
}

}  // namespace whale::sim
