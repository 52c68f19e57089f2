// The row of a service registry. A step renews the services, registers one that
// expires, and waits until a watch with `with_expiry` shows the live ones.
#include <map>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/readers/watcher.h"
#include "sim/crossing/row.h"

namespace whale::sim::crossing {
namespace {

constexpr int kServices = 8;  // some in each shard
constexpr double kNewMirrorChance = 0.05;

class MirrorRow final : public Row {
 public:
  explicit MirrorRow(Stage* stage) : Row(stage, "mirror", 20 * kMillisecond) {
    client().core()->OnMap(*stage->cluster().coordinator().map());
  }

  bool writes() const override { return true; }
  bool watches() const override { return true; }

 private:
  void Step() override {
    if (watcher_ != nullptr && !stage().random().Chance(kNewMirrorChance)) {
      return Register(0);
    }
    mirrored_.clear();
    is_synced_ = false;
    origin_ns_ = stage().now_ns();
    watcher_ = std::make_shared<client::Watcher>(
        client().core(), &reads_,
        WatchOptions{.prefix = "service/", .with_expiry = true});
    watcher_->Begin([this](const absl::Status& status) {
      Later([this, status] { status.ok() ? Register(0) : End(status); });
    });
    client().Wake();
  }

  // Service 0 dies.
  void Register(int service) {
    if (service > kServices) return Follow();
    const std::string key = absl::StrCat("service/", service);
    const std::string value = absl::StrCat(steps());
    if (service > 0) alive_[key] = value;
    client().Submit({.type = client::OperationType::kPut,
                     .key = key,
                     .value = value,
                     .lifetime_ms = service == 0 ? 5 : 3'600'000,
                     .timeout_ns = kTimeoutNs},
                    [this, service](const client::OperationResult& result) {
                      result.status.ok() ? Register(service + 1)
                                         : EndStep(result.status);
                    });
  }

  void Follow() {
    if (is_synced_ && mirrored_ == alive_) return EndStep(absl::OkStatus());
    watcher_->Wait(kTimeoutNs, [this](const absl::Status&) {
      stage().world().After(1, [this] { Take(); });
    });
    client().Wake();
  }

  void Take() {
    const absl::StatusOr<WatchResult> result = watcher_->Pop();
    if (!result.ok()) return End(result.status());
    for (const Change& change : result->changes) {
      is_synced_ |= change.synced;
      if (change.value) {
        mirrored_[change.key] = *change.value;
      } else if (alive_.contains(change.key)) {
        Wrong(absl::StrCat(change.key, " is reported as gone"));
      } else {
        mirrored_.erase(change.key);
      }
    }
    Follow();
  }

  void End(const absl::Status& error) {
    watcher_.reset();
    EndStep(error, origin_ns_);
  }

  client::LogWaits waits_;
  client::SharedReads reads_{client().core(), &waits_, kTimeoutNs};
  std::shared_ptr<client::Watcher> watcher_;
  int64_t origin_ns_ = 0;
  bool is_synced_ = false;
  std::map<std::string, std::string> alive_;
  std::map<std::string, std::string> mirrored_;
};

}  // namespace

std::unique_ptr<Row> MakeMirrorRow(Stage* stage) {
  return std::make_unique<MirrorRow>(stage);
}

}  // namespace whale::sim::crossing
