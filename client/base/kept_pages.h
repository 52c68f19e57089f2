// Keeps glibc from returning the pages of large, short-lived copies.
#ifndef WHALE_CLIENT_BASE_KEPT_PAGES_H_
#define WHALE_CLIENT_BASE_KEPT_PAGES_H_

#include <cstdlib>

#include "common/units.h"

namespace whale::client {

// Each result is a new string. glibc would return the pages of a large one to
// the kernel, and fault them in again for the next. But it keeps free memory of
// twice the largest block that was ever freed, unless the program has set its
// thresholds. This block is never touched.
inline void KeepPagesOfLargeResults() {
  void* volatile block = std::malloc(2 * kMaxValueBytes);
  std::free(block);
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_KEPT_PAGES_H_
