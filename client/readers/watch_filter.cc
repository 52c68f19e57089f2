#include "client/readers/watch_filter.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "logstore/log_filter.h"

namespace whale::client {
namespace {

// Cuts sorted prefixes to `max_bytes`, and drops those that another one covers.
std::vector<std::string> Shortened(const std::vector<std::string>& prefixes,
                                   size_t max_bytes) {
  std::vector<std::string> kept;
  for (const std::string& prefix : prefixes) {
    if (kept.empty() || !prefix.starts_with(kept.back())) {
      kept.push_back(prefix.substr(0, max_bytes));
    }
  }
  return kept;
}

std::string FilterOf(std::vector<std::string> prefixes) {
  std::ranges::sort(prefixes);
  prefixes = Shortened(prefixes, logstore::kMaxFilterPrefixBytes);
  while (prefixes.size() > logstore::kMaxFilterPrefixes) {
    size_t longest = 0;
    for (const std::string& prefix : prefixes) {
      longest = std::max(longest, prefix.size());
    }
    prefixes = Shortened(prefixes, longest - 1);
  }
  std::string filter;
  for (const std::string& prefix : prefixes) {
    if (prefix.empty()) return "";
    filter += static_cast<char>(prefix.size());
    filter += prefix;
  }
  return filter;
}

}  // namespace

WatchFilter::Hold WatchFilter::Add(std::string_view prefix) {
  DropReleased();
  Hold hold = std::make_shared<const std::string>(prefix);
  prefixes_.push_back(hold);
  is_stale_ = true;
  return hold;
}

void WatchFilter::DropReleased() {
  is_stale_ |= std::erase_if(prefixes_, [](const auto& prefix) {
                 return prefix.expired();
               }) > 0;
}

uint64_t WatchFilter::Generation() {
  if (is_stale_) Current();
  return generation_;
}

const std::string& WatchFilter::Current() {
  DropReleased();
  if (!std::exchange(is_stale_, false)) return filter_;
  std::vector<std::string> prefixes;
  for (const auto& prefix : prefixes_) {
    if (const Hold hold = prefix.lock()) prefixes.push_back(*hold);
  }
  std::string filter = FilterOf(std::move(prefixes));
  if (filter != filter_) ++generation_;
  filter_ = std::move(filter);
  return filter_;
}

}  // namespace whale::client
