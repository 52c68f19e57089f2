// whale load redis://...: copies the strings, hashes and sets of a Redis
// database.
#ifndef WHALE_TOOLS_LOAD_LOAD_REDIS_H_
#define WHALE_TOOLS_LOAD_LOAD_REDIS_H_

#include <optional>
#include <string>

#include "tools/load/loader.h"
#include "tools/load/source_stream.h"
#include "tools/options/options.h"

namespace whale::tools {

struct LoadRedisFlags {
  SourceOptions source;
  std::string password;
  std::string password_file;
  bool allows_stale_source = false;
  std::optional<int> target_database;  // none: that of the URL
};

void AddLoadRedisFlags(Options* options, LoadRedisFlags* flags);

// Returns the exit code. Call it before any thread starts.
int LoadFromRedis(const std::string& url, const LoadFlags& flags,
                  const LoadRedisFlags& redis_flags);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_LOAD_REDIS_H_
