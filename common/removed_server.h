// The coordinator's refusal of a server that an operator has removed.
//
// A directive has only the text of a refusal, and servers recognize this one
// from coordinators of every release. So the text never changes.
#ifndef WHALE_COMMON_REMOVED_SERVER_H_
#define WHALE_COMMON_REMOVED_SERVER_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"

namespace whale {

inline std::string RemovedServerRefusal(uint32_t server) {
  return absl::StrCat("server ", server,
                      " was removed from this cluster; whale admin "
                      "add-server takes it in again");
}

}  // namespace whale

#endif  // WHALE_COMMON_REMOVED_SERVER_H_
