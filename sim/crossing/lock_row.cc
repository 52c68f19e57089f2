// The rows of a lock. Each acquires it, holds it for a moment and releases it.
#include <memory>
#include <string>
#include <utility>

#include "client/lock/locker.h"
#include "client/readers/shared_reads.h"
#include "sim/crossing/row.h"

namespace whale::sim::crossing {
namespace {

class LockRow;

// What the lock protects.
struct Protected {
  const LockRow* last_holder = nullptr;
  uint64_t token = 0;
};

class LockRow final : public Row {
 public:
  LockRow(Stage* stage, const char* name, std::shared_ptr<Protected> resource)
      : Row(stage, name, 100 * kMillisecond),
        resource_(std::move(resource)),
        locker_(std::make_shared<client::Locker>("lock", LockOptions(), name)) {
    client().core()->OnMap(*stage->cluster().coordinator().map());
  }

  bool writes() const override { return true; }

 private:
  void Call(client::LockCall call, client::Locker::Done done) {
    locker_->Start({client().core(), &locks_, kTimeoutNs}, call, 60 * kSecond,
                   std::move(done));
    client().Wake();
  }
  bool Believes() const {
    return client().core()->NowNs() < locker_->valid_until_ns();
  }

  void Step() override {
    Call(client::LockCall::kAcquire, [this](const absl::Status& status) {
      if (!status.ok()) return EndStep(status);
      Use();
      Later([this] {
        Call(client::LockCall::kRelease,
             [this](const absl::Status& released) { EndStep(released); });
      });
    });
  }

  void Use() {
    const LockRow* other = std::exchange(resource_->last_holder, this);
    if (other != nullptr && other != this && other->Believes()) {
      Wrong("another owner still holds the lock");
    }
    if (std::exchange(resource_->token, locker_->token()) >= locker_->token()) {
      Wrong("the token has not grown");
    }
  }

  const std::shared_ptr<Protected> resource_;
  client::LogWaits waits_;
  client::SharedReads reads_{client().core(), &waits_, kTimeoutNs};
  client::LockWaits locks_{client().core(), &reads_};
  const std::shared_ptr<client::Locker> locker_;
};

}  // namespace

void AddLockRows(Stage* stage, Rows* rows) {
  const auto resource = std::make_shared<Protected>();
  for (const char* name : {"lock-1", "lock-2"}) {
    rows->push_back(std::make_unique<LockRow>(stage, name, resource));
  }
}

}  // namespace whale::sim::crossing
