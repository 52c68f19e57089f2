// The pages of SCAN, HSCAN and SSCAN inside a script.
//
// The gateway has the whole result anyway, but scripts pass each page to Lua's
// `unpack`, which takes fewer than 8,000 values. So a longer result comes in
// pages if the script gives a COUNT. Names are ordered by their hashes, and the
// cursor is the next hash. Therefore no change between two pages hides a name
// that stays, and a cursor is also valid in a later script at any gateway.
//
// Thread-safety: none. An object serves one run of a script.
#ifndef WHALE_GATEWAY_LUA_SCRIPT_SCANS_H_
#define WHALE_GATEWAY_LUA_SCRIPT_SCANS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"

namespace whale::gateway {

// No SCAN outside a script returns such a cursor.
bool IsPageCursor(uint64_t cursor);

class ScanPager {
 public:
  struct Request {
    // What is scanned: the database, the key or SCAN's type, and the pattern.
    std::tuple<int, std::string, std::string> subject;
    uint64_t cursor = 0;
    uint64_t count = 0;  // 0: no COUNT
    size_t values_per_name = 1;
  };
  struct Page {
    uint64_t cursor = 0;
    // The caller must drop those that were deleted since the first page.
    std::vector<std::string> names;
  };

  // `list` returns all names of the subject. A loop over the pages calls it
  // once, and so takes no quadratic time.
  Page Next(const Request& request,
            absl::FunctionRef<std::vector<std::string>()> list);

 private:
  decltype(Request::subject) subject_;
  std::vector<std::pair<uint64_t, std::string>> names_;  // sorted by cursor
};

// Scripts often scan each hash or set that a scan of the keys finds.
struct ScriptScans {
  ScanPager keys;
  ScanPager elements;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_LUA_SCRIPT_SCANS_H_
