#include "gateway/lua/script_scans.h"

#include <algorithm>

#include "common/hash.h"
#include "gateway/protocol/scan_cursor.h"

namespace whale::gateway {
namespace {

constexpr size_t kMaxUnpackedValues = 7999;
// Leaves space for names with equal hashes, and for a script's own arguments.
constexpr size_t kMaxPageValues = 7000;
// COUNT is a hint. A program that runs one script for each page has all names
// read each time, so a small COUNT must not make thousands of pages.
constexpr size_t kMaxPages = 128;
// Outside scripts, these cursors would name shards from 32,768 on. They have at
// most 14 digits, which Lua's `tostring` keeps.
constexpr uint64_t kFirstPageCursor = kScanCursorsPerShard << 15;

}  // namespace

bool IsPageCursor(uint64_t cursor) { return cursor / kFirstPageCursor == 1; }

ScanPager::Page ScanPager::Next(
    const Request& request,
    absl::FunctionRef<std::vector<std::string>()> list) {
  const bool continues = IsPageCursor(request.cursor);
  if (!continues || names_.empty() || subject_ != request.subject) {
    std::vector<std::string> all = list();
    // A script with a huge COUNT expects everything, and ignores the cursor.
    if (!continues &&
        (request.count == 0 || request.count >= all.size() ||
         all.size() * request.values_per_name <= kMaxUnpackedValues)) {
      return {.names = std::move(all)};
    }
    subject_ = request.subject;
    names_.clear();
    for (std::string& name : all) {
      const uint64_t hash = HashKey(name) % kFirstPageCursor;
      names_.emplace_back(kFirstPageCursor + hash, std::move(name));
    }
    std::sort(names_.begin(), names_.end());
  }
  const size_t size =
      std::min(std::max<size_t>(request.count, names_.size() / kMaxPages + 1),
               kMaxPageValues / request.values_per_name);
  const uint64_t from = continues ? request.cursor : 0;
  auto next = std::partition_point(
      names_.begin(), names_.end(),
      [from](const auto& name) { return name.first < from; });
  Page page;
  // No cursor points between two names with the same hash.
  while (next != names_.end() &&
         (page.names.size() < size || next->first == (next - 1)->first)) {
    page.names.push_back((next++)->second);
  }
  if (next != names_.end()) page.cursor = next->first;
  return page;
}

}  // namespace whale::gateway
