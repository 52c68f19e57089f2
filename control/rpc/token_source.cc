#include "control/rpc/token_source.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/input_file.h"
#include "common/status_macros.h"
#include "control/rpc/tls_files.h"

namespace whale::control {
namespace {

constexpr absl::Duration kTokenRereadPause = absl::Seconds(1);

absl::StatusOr<std::string> ReadOwnToken(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(const std::string text, ReadText(path));
  const std::vector<std::string> words =
      absl::StrSplit(text, absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty());
  if (words.size() != 1) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--token-file ", path, " must hold one token and has ", words.size(),
        " words; the coordinators' list is for their --tokens"));
  }
  WHALE_RETURN_IF_ERROR(CheckTokenCharacters(words[0]));
  return words[0];
}

absl::StatusOr<TokenSource::Tokens> ReadTokens(TokenSource::Kind kind,
                                               const std::string& path) {
  TokenSource::Tokens tokens;
  if (kind == TokenSource::Kind::kOwn) {
    WHALE_ASSIGN_OR_RETURN(tokens.own, ReadOwnToken(path));
  } else {
    WHALE_ASSIGN_OR_RETURN(const std::string text, ReadNonEmpty(path));
    WHALE_ASSIGN_OR_RETURN(tokens.list, ParseTokens(text));
  }
  return tokens;
}

}  // namespace

absl::Status CheckTokenCharacters(std::string_view token) {
  // gRPC ends the process over other bytes in a header.
  if (std::all_of(token.begin(), token.end(), absl::ascii_isgraph)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "the token has characters that no token has; make one with openssl "
      "rand -hex 24");
}

TokenSource::TokenSource(Kind kind, std::string path, Tokens tokens)
    : kind_(kind),
      path_(std::move(path)),
      current_(std::make_shared<const Tokens>(std::move(tokens))) {}

absl::StatusOr<std::shared_ptr<TokenSource>> TokenSource::Open(
    Kind kind, const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(Tokens tokens, ReadTokens(kind, path));
  return std::shared_ptr<TokenSource>(
      new TokenSource(kind, path, std::move(tokens)));
}

std::shared_ptr<const TokenSource::Tokens> TokenSource::Current(
    absl::Time now) {
  const std::unique_lock reading(reading_, std::try_to_lock);
  std::error_code ignored;
  // The clock may have been set back.
  if (reading && absl::AbsDuration(now - read_at_) >= kTokenRereadPause &&
      !std::filesystem::is_other(path_, ignored)) {
    read_at_ = now;
    absl::StatusOr<Tokens> tokens = ReadTokens(kind_, path_);
    const std::lock_guard lock(mutex_);
    problem_ = tokens.status();
    if (tokens.ok() && *tokens != *current_) {
      current_ = std::make_shared<const Tokens>(*std::move(tokens));
    }
  }
  const std::lock_guard lock(mutex_);
  return current_;
}

std::optional<Role> TokenSource::RoleOf(std::string_view token) {
  const std::shared_ptr<const Tokens> tokens = Current();
  std::optional<Role> found;
  for (const auto& [known, role] : tokens->list) {
    if (known.size() == token.size() &&
        CRYPTO_memcmp(known.data(), token.data(), token.size()) == 0) {
      found = role;
    }
  }
  return found;
}

absl::Status TokenSource::problem() const {
  const std::lock_guard lock(mutex_);
  return problem_;
}

}  // namespace whale::control
