#include "sim/bulk_writer.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "sim/pick.h"

namespace whale::sim {

void BulkWriter::Start() {
  // The pools were sized for the workload alone.
  if (is_stopped_ || written_bytes_ > options_.max_written_bytes / 4) return;
  if (world_->now_ns() >= busy_until_ns_) StartCall();
  world_->After(world_->Between(0, 20 * kMillisecond), [this] { Start(); });
}

void BulkWriter::StartCall() {
  const std::vector<std::string>& keys = workload_->keys();
  std::set<size_t> chosen;
  for (uint64_t left = 2 + random_.Below(10); left > 0; --left) {
    chosen.insert(random_.Below(keys.size()));
  }
  const size_t position =
      options_.readers + random_.Below(options_.clients - options_.readers);
  const auto deletes = Pick<double>(random_, {0, 0, 0.3, 1});
  const bool full_durability = random_.Chance(options_.full_durability);
  ClientNode& node = workload_->client(position);
  Call& call = calls_.emplace_back();
  node.Divert([&call](const client::Operation& write, ClientNode::Done done) {
    call.writes.push_back(write);
    call.dones.push_back(std::move(done));
  });
  for (const size_t number : chosen) {
    client::Operation write{.type = client::OperationType::kDelete,
                            .key = keys[number],
                            .full_durability = full_durability,
                            .timeout_ns = client::WriteList::kClientTimeout};
    const bool is_kept = number >= keys.size() - options_.kept_keys;
    std::string name;
    if (is_kept || !random_.Chance(deletes)) {
      // It is short, so that the head of the value tells it from all others.
      name = absl::StrCat("b", next_value_++);
      const uint64_t bound = options_.max_value_bytes >> random_.Below(8);
      write.type = client::OperationType::kPut;
      write.value =
          call.values.emplace_back(MakeValue(name, random_.Below(bound + 1)));
      if (!is_kept && random_.Chance(options_.lifetimes)) {
        write.lifetime_ms = world_->Between(1, options_.max_lifetime_ms);
      }
    }
    written_bytes_ += 128 + write.key.size() + write.value.size();
    workload_->Submit(position, write, name, /*final_read=*/false,
                      [](size_t) {});
  }
  node.Divert(nullptr);
  WHALE_CHECK(client::CheckWrites(call).ok());
  const int64_t timeout_ns =
      world_->Between(options_.min_timeout_ns, options_.max_timeout_ns);
  busy_until_ns_ = world_->now_ns() + timeout_ns;
  call.bulk.Start(
      node.core(), timeout_ns, {},
      [this](const client::OperationResult&) { busy_until_ns_ = 0; });
  node.Wake();
}

}  // namespace whale::sim
