// The one filter (logstore/log_filter.h) of all watches of a client, so that
// they can share their reads. Too many prefixes are shortened until they fit.
// The amortized cost of a call hardly grows with the number of prefixes. For
// that, a released one among many may stay in the filter for a while.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_WATCH_FILTER_H_
#define WHALE_CLIENT_READERS_WATCH_FILTER_H_

#include <cstddef>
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
  uint64_t Generation() const { return generation_; }

 private:
  void DropReleased();
  void Encode();

  std::vector<std::weak_ptr<const std::string>> prefixes_;
  std::vector<std::string> cover_;  // the prefixes of `filter_`, sorted
  std::string filter_;
  size_t calls_ = 0;  // since released prefixes were looked for
  uint64_t generation_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_WATCH_FILTER_H_
