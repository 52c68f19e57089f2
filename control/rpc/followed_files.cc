#include "control/rpc/followed_files.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"

namespace whale::control {
namespace {

constexpr absl::Duration kRereadPause = absl::Seconds(1);
constexpr std::chrono::seconds kHungRead{5};

bool IsPipeOrDevice(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_other(path, ignored);
}

}  // namespace

void FollowedFiles::FollowInBackground() {
  if (is_in_background_.exchange(true)) return;
  std::thread([weak = weak_from_this()] {
    while (true) {
      absl::SleepFor(kRereadPause);
      const std::shared_ptr<FollowedFiles> self = weak.lock();
      if (self == nullptr) return;
      const std::lock_guard reading(self->reading_);
      self->Reread(absl::Now());
    }
  }).detach();
}

absl::Status FollowedFiles::problem() const {
  const std::lock_guard lock(problem_mutex_);
  if (!reading_since_ ||
      std::chrono::steady_clock::now() - *reading_since_ < kHungRead) {
    return problem_;
  }
  return absl::UnavailableError(absl::StrCat("reading ",
                                             absl::StrJoin(paths_, ", "),
                                             " hangs; check the file system"));
}

absl::Status FollowedFiles::ReadNow(absl::Time now) {
  if (is_in_background_) return absl::OkStatus();
  const std::lock_guard reading(reading_);
  read_at_ = now;
  return Read(now);
}

void FollowedFiles::ReadIfDue(absl::Time now) {
  if (is_in_background_) return;
  const std::unique_lock reading(reading_, std::try_to_lock);
  // The clock may have been set back.
  if (reading && absl::AbsDuration(now - read_at_) >= kRereadPause) Reread(now);
}

void FollowedFiles::Reread(absl::Time now) {
  read_at_ = now;
  std::unique_lock lock(problem_mutex_);
  reading_since_ = std::chrono::steady_clock::now();
  absl::Status problem = problem_;
  lock.unlock();
  if (std::ranges::none_of(paths_, &IsPipeOrDevice)) problem = Read(now);
  lock.lock();
  reading_since_.reset();
  problem_ = std::move(problem);
}

}  // namespace whale::control
