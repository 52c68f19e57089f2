// Gives all callers in a process that use the same name the same object.
//
// Thread-safety: from any thread. Ownership: the object ends with its last
// user.
#ifndef WHALE_CLIENT_SDK_SHARED_BY_NAME_H_
#define WHALE_CLIENT_SDK_SHARED_BY_NAME_H_

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/functional/function_ref.h"

namespace whale::client {

// Calls `make` if no object of this type and name exists.
template <typename T>
std::shared_ptr<T> SharedByName(const std::string& name,
                                absl::FunctionRef<std::shared_ptr<T>()> make) {
  struct Objects {
    std::mutex mutex;
    std::map<std::string, std::weak_ptr<T>> by_name;
  };
  // Never destroyed: clients may outlive main().
  static auto* const kObjects = new Objects();
  const std::lock_guard lock(kObjects->mutex);
  std::erase_if(kObjects->by_name,
                [](const auto& one) { return one.second.expired(); });
  std::weak_ptr<T>& known = kObjects->by_name[name];
  std::shared_ptr<T> object = known.lock();
  if (object == nullptr) known = object = make();
  return object;
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_SHARED_BY_NAME_H_
