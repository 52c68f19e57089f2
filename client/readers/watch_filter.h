// The one filter (logstore/log_filter.h) of all watches of a client, so that
// they can share their reads. Too many prefixes are shortened until they fit.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_WATCH_FILTER_H_
#define WHALE_CLIENT_READERS_WATCH_FILTER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace whale::client {

class WatchFilter {
 public:
  // Its prefix counts while it lives. It may outlive the filter.
  using Hold = std::shared_ptr<const std::string>;

  Hold Add(std::string_view prefix);
  // Matches all prefixes that are held. Empty: all keys are wanted.
  const std::string& Current();
  // A result of Current stays sufficient while this stays the same.
  uint64_t Generation();

 private:
  void DropReleased();

  std::vector<std::weak_ptr<const std::string>> prefixes_;
  std::string filter_;
  bool is_stale_ = false;
  uint64_t generation_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_WATCH_FILTER_H_
