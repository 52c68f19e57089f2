// The commands of Redis that Whale lacks because it lacks their type of data.
#include <array>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {
namespace {

// Each name between two blanks.
constexpr std::array<std::pair<std::string_view, std::string_view>, 6>
    kMissingTypes = {{
        {"lists",
         " blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove "
         "lmpop lpop lpos lpush lpushx lrange lrem lset ltrim rpop rpoplpush "
         "rpush rpushx "},
        {"sorted sets",
         " bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby "
         "zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax "
         "zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore "
         "zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange "
         "zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion "
         "zunionstore "},
        {"streams",
         " xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange "
         "xread xreadgroup xrevrange xsetid xtrim "},
        {"channels", " publish pubsub spublish ssubscribe sunsubscribe "},
        {"places",
         " geoadd geodist geohash geopos georadius georadiusbymember geosearch "
         "geosearchstore "},
        {"HyperLogLogs", " pfadd pfcount pfmerge "},
    }};

// The commands of Redis 7.0 that are missing for other reasons.
constexpr std::string_view kOtherMissing =
    " acl asking bgrewriteaof bgsave bitcount bitfield bitfield_ro bitop "
    "bitpos cluster debug dump failover fcall fcall_ro "
    "lastsave latency lcs lolwut migrate module monitor move object psync "
    "readonly readwrite replconf replicaof restore save shutdown slaveof "
    "swapdb sync ";

// Returns the name as the lists have it, or what no list has.
std::string ListedName(std::string_view name) {
  constexpr size_t kMaxListedBytes = 32;
  if (name.size() > kMaxListedBytes ||
      name.find(' ') != std::string_view::npos) {
    return "?";
  }
  return absl::StrCat(
      " ", absl::AsciiStrToLower(absl::string_view(name.data(), name.size())),
      " ");
}

}  // namespace

bool IsMissingCommand(std::string_view name) {
  return !MissingTypeOf(name).empty() ||
         kOtherMissing.find(ListedName(name)) != std::string_view::npos;
}

bool IsServerControl(std::string_view name) {
  constexpr std::string_view kNames = " cluster psync save shutdown sync ";
  return kNames.find(ListedName(name)) != std::string_view::npos;
}

std::string_view MissingTypeOf(std::string_view name) {
  const std::string word = ListedName(name);
  for (const auto& [type, names] : kMissingTypes) {
    if (names.find(word) != std::string_view::npos) return type;
  }
  return {};
}

}  // namespace whale::gateway
