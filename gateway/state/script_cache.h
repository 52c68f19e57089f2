// The Lua scripts that clients have sent to this gateway, by their SHA-1.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_GATEWAY_STATE_SCRIPT_CACHE_H_
#define WHALE_GATEWAY_STATE_SCRIPT_CACHE_H_

#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"

namespace whale::gateway {

struct Script {
  std::string sha;
  std::string source;         // without the text of its "#!lua" line
  bool is_read_only = false;  // that line has the flag no-writes
  // It has the name of a command that lists keys, in quotes.
  bool may_list_keys = false;
};

// In hexadecimal digits, as Redis names a script.
std::string Sha1Hex(std::string_view text);
// Does not compile. kInvalidArgument: too long, or the "#!" line is wrong.
absl::StatusOr<Script> ParseScript(std::string_view text);

class ScriptCache {
 public:
  static constexpr size_t kMaxScripts = 10'000;
  static constexpr size_t kMaxBytes = 64 << 20;

  // `is_loaded`: by SCRIPT LOAD. A full cache drops the other scripts, which
  // clients send again after NOSCRIPT. Returns false if it is still full.
  bool Add(std::shared_ptr<const Script> script, bool is_loaded);
  // Returns null if there is none. `sha` may have any case.
  std::shared_ptr<const Script> Find(std::string_view sha) const;
  void Remove(const std::string& sha);
  void Clear();
  size_t size() const;

 private:
  struct Cached {
    std::shared_ptr<const Script> script;
    bool is_loaded = false;
  };
  bool HasSpaceFor(const Script& script) const;

  mutable std::mutex mutex_;
  absl::flat_hash_map<std::string, Cached> scripts_;  // guarded by mutex_
  size_t bytes_ = 0;                                  // guarded by mutex_
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_SCRIPT_CACHE_H_
