// A script with its arguments.
#ifndef WHALE_GATEWAY_LUA_INVOCATION_H_
#define WHALE_GATEWAY_LUA_INVOCATION_H_

#include <span>
#include <string_view>

#include "gateway/state/script_cache.h"

namespace whale::gateway::lua {

struct Invocation {
  const Script* script = nullptr;
  std::span<const std::string_view> keys;       // KEYS
  std::span<const std::string_view> arguments;  // ARGV
  bool may_write = false;
};

}  // namespace whale::gateway::lua

#endif  // WHALE_GATEWAY_LUA_INVOCATION_H_
