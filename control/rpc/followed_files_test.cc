#include "control/rpc/followed_files.h"

#include <atomic>
#include <memory>

#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "gtest/gtest.h"

namespace whale::control::followed_files_test {
namespace {

class HangingFiles final : public FollowedFiles {
 public:
  HangingFiles() : FollowedFiles({"tokens"}) {}
  using FollowedFiles::ReadIfDue;
  using FollowedFiles::ReadNow;

  std::atomic<int> reads = 0;
  absl::Notification hangs;
  absl::Notification is_repaired;

 private:
  absl::Status Read(absl::Time /*now*/) override {
    if (++reads == 1) hangs.Notify();
    is_repaired.WaitForNotification();
    return absl::OkStatus();
  }
};

TEST(FollowedFiles, NoCallerReadsOrWaitsOnceTheyAreInTheBackground) {
  const auto files = std::make_shared<HangingFiles>();
  files->FollowInBackground();
  files->ReadIfDue(absl::Now());
  files->hangs.WaitForNotification();
  EXPECT_EQ(files->ReadNow(absl::Now()), absl::OkStatus());
  EXPECT_EQ(files->reads, 1);
  files->is_repaired.Notify();
}

}  // namespace
}  // namespace whale::control::followed_files_test
