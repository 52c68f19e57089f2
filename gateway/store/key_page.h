// A page of a list of keys, with their types.
#ifndef WHALE_GATEWAY_STORE_KEY_PAGE_H_
#define WHALE_GATEWAY_STORE_KEY_PAGE_H_

#include <string_view>
#include <vector>

#include "gateway/store/collection.h"
#include "proto/listed_type.h"
#include "whale/client.h"

namespace whale::gateway {

struct KeyPage : ListResult {
  // For each key of a store's page: as TYPE replies it.
  std::vector<std::string_view> types = {};
};

inline std::string_view TypeNameOf(const wire::ListedKey& listed) {
  if ((listed.flags & wire::kListedTyped) == 0) return "string";
  const char first = wire::FirstByteOf(listed);
  return TypeNameOf(std::string_view(&first, 1));
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_KEY_PAGE_H_
