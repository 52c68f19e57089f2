// The tokens of a file. They follow the file, so that a change needs no
// restart.
//
// The source has no thread. Current() reads the file, at most once a second. A
// file that is missing, empty or malformed changes nothing. Pipes and devices
// are read only by Open.
//
// Thread-safety: all functions from any thread. No caller waits for another
// caller's reading.
#ifndef WHALE_CONTROL_RPC_TOKEN_SOURCE_H_
#define WHALE_CONTROL_RPC_TOKEN_SOURCE_H_

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "control/rpc/security.h"

namespace whale::control {

// kInvalidArgument: the token cannot be sent in a header.
absl::Status CheckTokenCharacters(std::string_view token);

class TokenSource {
 public:
  enum class Kind {
    kOwn,   // --token-file: the one token that this process presents
    kList,  // --tokens: those that it accepts, as for ParseTokens
  };
  struct Tokens {
    std::string own;
    std::map<std::string, Role> list;
    bool operator==(const Tokens&) const = default;
  };

  // Errors: kInvalidArgument: the file is unreadable or malformed.
  static absl::StatusOr<std::shared_ptr<TokenSource>> Open(
      Kind kind, const std::string& path);

  // Returns the newest valid contents; never null. The pointer changes only
  // with the tokens.
  std::shared_ptr<const Tokens> Current(absl::Time now = absl::Now());
  // Looks the token up in the current list. The time that this takes does not
  // reveal how much of a token is right.
  std::optional<Role> RoleOf(std::string_view token);
  // Why the file was not used when it was last read, or OK.
  absl::Status problem() const;
  const std::string& path() const { return path_; }

 private:
  TokenSource(Kind kind, std::string path, Tokens tokens);

  const Kind kind_;
  const std::string path_;

  std::mutex reading_;
  absl::Time read_at_ = absl::Now();  // guarded by reading_

  mutable std::mutex mutex_;
  std::shared_ptr<const Tokens> current_;  // guarded by mutex_
  absl::Status problem_;                   // guarded by mutex_
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_TOKEN_SOURCE_H_
