#include "tools/load/field_ttls.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "common/status_macros.h"

namespace whale::tools {
namespace {

constexpr size_t kFieldsPerQuestion = 1000;
constexpr int kFieldIsGone = -2;

}  // namespace

absl::StatusOr<bool> HasFieldTtls(RedisConnection* redis) {
  WHALE_ASSIGN_OR_RETURN(const RedisReply reply, redis->Call({"HPTTL"}));
  if (IsRedisError(*reply, "NOPERM")) return UnexpectedReply("HPTTL", *reply);
  return TextOf(*reply).find("wrong number") != std::string_view::npos;
}

void AskForFieldTtls(RedisConnection* redis, std::string_view key,
                     const gateway::Collection& hash) {
  for (auto left = hash.elements(); !left.empty();) {
    const auto fields = left.first(std::min(left.size(), kFieldsPerQuestion));
    const std::string count = std::to_string(fields.size());
    std::vector<std::string_view> words = {"HPTTL", key, "FIELDS", count};
    for (const auto& field : fields) words.push_back(field.name);
    redis->SendWords(words);
    left = left.subspan(fields.size());
  }
}

absl::StatusOr<bool> ReceiveFieldTtls(RedisConnection* redis,
                                      gateway::Collection* hash) {
  bool has_ttl = false;
  std::vector<std::string_view> gone;
  for (size_t first = 0; first < hash->size(); first += kFieldsPerQuestion) {
    const size_t count = std::min(hash->size() - first, kFieldsPerQuestion);
    WHALE_ASSIGN_OR_RETURN(const RedisReply reply, redis->Receive());
    // The key may have another type by now, or be gone.
    const bool is_gone =
        IsRedisError(*reply, "WRONGTYPE") || reply->type == REDIS_REPLY_NIL;
    if (!is_gone && reply->elements != count) {
      return UnexpectedReply("HPTTL", *reply);
    }
    for (size_t i = 0; i < count; ++i) {
      const auto ttl = is_gone ? kFieldIsGone : reply->element[i]->integer;
      has_ttl |= ttl >= 0;
      if (ttl == kFieldIsGone) gone.push_back(hash->elements()[first + i].name);
    }
  }
  hash->Remove(gone);
  return has_ttl;
}

}  // namespace whale::tools
