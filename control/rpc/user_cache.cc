#include "control/rpc/user_cache.h"

#include <grp.h>
#include <pwd.h>

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace whale::control {
namespace {

// A hung database costs the callers this much, once for each user.
constexpr absl::Duration kUserLookupPatience = absl::Milliseconds(500);

UserEntry LookUpInSystem(uid_t user) {
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> text(16 << 10);
  if (getpwuid_r(user, &entry, text.data(), text.size(), &found) != 0 ||
      found == nullptr) {
    return {};
  }
  int count = 64;
  std::vector<gid_t> groups(count);
  while (getgrouplist(found->pw_name, found->pw_gid, groups.data(), &count) <
         0) {
    groups.resize(count);
  }
  groups.resize(count);
  return {.name = found->pw_name, .groups = std::move(groups)};
}

}  // namespace

struct UserCache::State {
  struct User {
    std::optional<UserEntry> last_reply;
    TimePoint replied_at = TimePoint::min();
    // Set while a lookup runs.
    std::optional<TimePoint> awaited_until;
  };

  LookUp look_up;
  std::mutex mutex;
  std::condition_variable ended;
  std::map<uid_t, User> users;  // guarded by mutex
};

UserCache& UserCache::Shared() {
  static auto* const cache =
      new UserCache(&LookUpInSystem, kUserLookupPatience);
  return *cache;
}

UserCache::UserCache(LookUp look_up, absl::Duration patience)
    : state_(std::make_shared<State>()), patience_(patience) {
  state_->look_up = std::move(look_up);
}

std::optional<UserEntry> UserCache::Await(uid_t user, TimePoint since) {
  std::unique_lock lock(state_->mutex);
  State::User& known = state_->users[user];
  if (known.replied_at > since) return known.last_reply;
  if (!known.awaited_until) {
    try {
      std::thread([state = state_, user, &known] {
        UserEntry reply = state->look_up(user);
        const std::lock_guard ending(state->mutex);
        known = {.last_reply = std::move(reply),
                 .replied_at = std::chrono::steady_clock::now()};
        state->ended.notify_all();
      }).detach();
    } catch (const std::system_error&) {
      return known.last_reply;
    }
    known.awaited_until =
        std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(patience_);
  }
  const auto until = *known.awaited_until;
  state_->ended.wait_until(lock, until,
                           [&] { return known.awaited_until != until; });
  return known.last_reply;
}

}  // namespace whale::control
