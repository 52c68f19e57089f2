// The keys that a load cannot take: how many for each reason, and the first
// names. Its memory does not grow with their number.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_SKIPPED_KEYS_H_
#define WHALE_TOOLS_LOAD_SKIPPED_KEYS_H_

#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace whale::tools {

// Why a string, hash or set is skipped. For other keys, the reason is the name
// of the type. These are keys of the JSON summary.
inline constexpr std::string_view kKeyIsEmpty = "key_empty";
inline constexpr std::string_view kKeyIsTooLong = "key_too_long";
inline constexpr std::string_view kKeyIsReserved = "key_reserved";
inline constexpr std::string_view kValueIsTooLarge = "value_too_large";
inline constexpr std::string_view kFieldHasTtl = "field_ttl";
// Of any type: a node of a Redis Cluster has it without owning its slot.
inline constexpr std::string_view kKeyIsAtWrongNode = "wrong_node";
// Of an export of etcd, which does not say when a lease ends.
inline constexpr std::string_view kKeyHasLease = "lease";

class SkippedKeys {
 public:
  void Add(std::string_view reason, std::string_view key);
  // For keys whose names the source does not tell.
  void AddUnnamed(std::string_view reason, uint64_t count);

  uint64_t count() const { return count_; }
  // A line for each reason.
  std::string Text() const;
  // {"list": {"count": 2, "first": [{"key": "a"}, {"key": "b"}]}, ...}
  nlohmann::ordered_json Json() const;

 private:
  struct Group {
    uint64_t count = 0;
    std::vector<std::string> first;
  };
  std::map<std::string, Group> groups_;  // by reason
  uint64_t count_ = 0;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_SKIPPED_KEYS_H_
