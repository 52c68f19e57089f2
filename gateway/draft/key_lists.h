// The keys that a script has asked for by KEYS, SCAN, DBSIZE or RANDOMKEY.
//
// A draft cannot wait for the store. So it notes which prefix it needs, and
// runs again when all keys with that prefix have been listed. No condition can
// check a list, so such a script is not atomic.
//
// Thread-safety: none. Find may be called on the side thread.
#ifndef WHALE_GATEWAY_DRAFT_KEY_LISTS_H_
#define WHALE_GATEWAY_DRAFT_KEY_LISTS_H_

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"

namespace whale::gateway {

class Keyspace;

// Max keys that a script with lists may read and write.
inline constexpr size_t kMaxKeysAcrossGroups = 100'000;
inline constexpr std::string_view kOverLimitsAcrossGroups =
    "ERR a script that lists keys may use at most 100000 keys with 64 MiB; "
    "nothing was written. Use SCAN in the client";

class KeyLists {
 public:
  using Keys = std::set<std::string>;

  // Returns null if the list has not been read, and then wants it if it may.
  const Keys* Find(int database, const std::string& prefix, bool may_want);
  size_t bytes() const { return bytes_; }
  bool has_wanted() const { return !wanted_.empty(); }
  // Reads the wanted lists. `done` runs at once if there are none, and may
  // destroy this. kInvalidArgument: the lists are too many or too long.
  // It ends early, with incomplete lists, if `on_page` returns false.
  void ReadWanted(Keyspace* cluster, std::function<bool()> on_page,
                  absl::AnyInvocable<void(const absl::Status&)> done);

 private:
  using Name = std::pair<int, std::string>;  // database and prefix

  std::map<Name, Keys> lists_;
  std::set<Name> wanted_;
  size_t bytes_ = 0;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_DRAFT_KEY_LISTS_H_
