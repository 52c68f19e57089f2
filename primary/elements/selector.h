// Makes the reply to a kSelect (proto/element_requests.h).
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_ELEMENTS_SELECTOR_H_
#define WHALE_PRIMARY_ELEMENTS_SELECTOR_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "primary/elements/element_search.h"

namespace whale::primary {

class Selector {
 public:
  // Returns the reply for a typed value, valid until the next call; or nullopt
  // if the names are malformed. REQUIRES: `max_bytes` is at least 16.
  std::optional<std::string_view> Select(std::string_view names,
                                         std::string_view value,
                                         size_t max_bytes);

 private:
  ElementSearch search_;
  std::vector<size_t> asked_;  // indexes in `search_`
  std::string reply_;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_ELEMENTS_SELECTOR_H_
