#include "client/readers/watch_filter.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "logstore/log_filter.h"

namespace whale::client {
namespace {

// Each call pays for looking at so many prefixes.
constexpr size_t kPrefixesPerCall = 16;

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

// Returns false if `cover` matches the prefix already.
bool ExtendCover(const std::string& prefix, std::vector<std::string>* cover) {
  const auto after = std::ranges::upper_bound(*cover, prefix);
  if (after != cover->begin() && prefix.starts_with(*(after - 1))) return false;
  cover->insert(after, prefix);
  *cover = Shortened(*cover, logstore::kMaxFilterPrefixBytes);
  while (cover->size() > logstore::kMaxFilterPrefixes) {
    size_t longest = 0;
    for (const std::string& kept : *cover)
      longest = std::max(longest, kept.size());
    *cover = Shortened(*cover, longest - 1);
  }
  return true;
}

std::string FilterOf(const std::vector<std::string>& prefixes) {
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
  Hold hold = std::make_shared<const std::string>(prefix);
  prefixes_.push_back(hold);
  DropReleased();
  if (ExtendCover(*hold, &cover_)) Encode();
  return hold;
}

void WatchFilter::DropReleased() {
  if (++calls_ * kPrefixesPerCall < prefixes_.size()) return;
  calls_ = 0;
  const auto is_released = [](const auto& prefix) { return prefix.expired(); };
  if (std::erase_if(prefixes_, is_released) == 0) return;
  cover_.clear();
  for (const auto& prefix : prefixes_) {
    if (const Hold hold = prefix.lock()) ExtendCover(*hold, &cover_);
  }
  Encode();
}

void WatchFilter::Encode() {
  std::string filter = FilterOf(cover_);
  if (filter != filter_) ++generation_;
  filter_ = std::move(filter);
}

const std::string& WatchFilter::Current() {
  DropReleased();
  return filter_;
}

}  // namespace whale::client
