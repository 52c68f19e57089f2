// The objects that the mock hands out, and their entries in the Network.
//
// Thread-safety: the caller holds the Lock.
#ifndef WHALE_FABRIC_VERBS_MOCK_OBJECTS_H_
#define WHALE_FABRIC_VERBS_MOCK_OBJECTS_H_

#include <infiniband/verbs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <optional>

#include "fabric/verbs/mock/network.h"

namespace whale::fabric::verbs::mock {

struct Context : ibv_context {
  uint32_t index = 0;
  ibv_device own_device = {};
};

inline uint32_t IndexOf(const ibv_context* context) {
  return static_cast<const Context*>(context)->index;
}
inline Device& DeviceOf(const ibv_context* context) {
  return TheNetwork().devices[IndexOf(context)];
}

// Takes a free entry of `table` for this process, and returns its index.
template <typename T, uint32_t kMax>
std::optional<uint32_t> TakeEntry(Table<T, kMax>& table) {
  for (uint32_t index = 0; index < table.size(); ++index) {
    if (table[index].process != 0) continue;
    if (index == table.used) ++table.used;
    table[index].process = getpid();
    return index;
  }
  return std::nullopt;
}

// The result of a function that could not create its object.
inline std::nullptr_t NoObject(int error) {
  errno = error;
  return nullptr;
}

// Sets the functions of the data path.
void SetOperations(ibv_context_ops* operations);

}  // namespace whale::fabric::verbs::mock

#endif  // WHALE_FABRIC_VERBS_MOCK_OBJECTS_H_
