#include "tools/load/redis_url.h"

#include <cstddef>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/status_macros.h"

namespace whale::tools {
namespace {

constexpr uint16_t kDefaultRedisPort = 6379;

std::string SchemeOf(std::string_view text) {
  const size_t end = text.find("://");
  if (end == std::string_view::npos) return "";
  return absl::AsciiStrToLower(std::string(text.substr(0, end)));
}

bool HasTls(const std::string& scheme) {
  return scheme == "rediss" || scheme == "valkeys";
}

absl::Status BadUrl(const char* what) {
  return absl::InvalidArgumentError(absl::StrCat(
      "the URL ", what, "; write redis://[USER:PASSWORD@]HOST[:PORT][/DB]"));
}

absl::StatusOr<std::string> PercentDecoded(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes += text[i];
      continue;
    }
    const std::string digits(text.substr(i + 1, 2));
    if (digits.size() < 2 || !absl::ascii_isxdigit(digits[0]) ||
        !absl::ascii_isxdigit(digits[1])) {
      return absl::InvalidArgumentError(
          "the URL has a % without two hex digits in its user or password; "
          "write %25 for it, or use --source-password-file");
    }
    bytes += static_cast<char>(std::stoi(digits, nullptr, 16));
    i += 2;
  }
  return bytes;
}

absl::Status ParseCredentials(std::string_view text, RedisUrl* url) {
  const size_t colon = text.find_first_of(':');
  if (colon == std::string_view::npos && !url->password && !text.empty()) {
    WHALE_ASSIGN_OR_RETURN(url->password, PercentDecoded(text));
    return absl::OkStatus();
  }
  WHALE_ASSIGN_OR_RETURN(url->user, PercentDecoded(text.substr(0, colon)));
  // "USER:@" is a user who needs no password, or has it elsewhere.
  if (colon != std::string_view::npos && colon + 1 < text.size()) {
    WHALE_ASSIGN_OR_RETURN(url->password,
                           PercentDecoded(text.substr(colon + 1)));
  }
  return absl::OkStatus();
}

absl::StatusOr<HostPort> ParseRedisAddress(std::string_view text) {
  absl::StatusOr<HostPort> address = ParseHostPort(text);
  if (address.ok()) return address;
  absl::StatusOr<std::string> host = ParseHost(text);
  if (!host.ok()) return BadUrl("has no valid host and port");
  return HostPort{.host = *std::move(host), .port = kDefaultRedisPort};
}

}  // namespace

std::string RedisUrl::Text() const {
  return absl::StrCat(has_tls ? "rediss://" : "redis://", address.Text(), "/",
                      database);
}

bool IsRedisUrl(std::string_view text) {
  const std::string scheme = SchemeOf(text);
  return scheme == "redis" || scheme == "valkey" || HasTls(scheme);
}

absl::StatusOr<RedisUrl> ParseRedisUrl(
    std::string_view text, const std::optional<std::string>& other_password) {
  if (!IsRedisUrl(text)) return BadUrl("is not one of Redis");
  RedisUrl url{.has_tls = HasTls(SchemeOf(text)), .password = other_password};
  text.remove_prefix(text.find("://") + 3);
  // The last @, so a password works even if its @ and / are not encoded.
  if (const size_t at = text.rfind('@'); at != std::string_view::npos) {
    WHALE_RETURN_IF_ERROR(ParseCredentials(text.substr(0, at), &url));
    text.remove_prefix(at + 1);
  }
  if (text.find_first_of("?#") != std::string_view::npos) {
    return BadUrl("has options after ? or #, which are not supported");
  }
  const size_t slash = text.find('/');
  WHALE_ASSIGN_OR_RETURN(url.address, ParseRedisAddress(text.substr(0, slash)));
  if (slash != std::string_view::npos && slash + 1 < text.size() &&
      !absl::SimpleAtoi(std::string(text.substr(slash + 1)), &url.database)) {
    return BadUrl("does not end with the number of a database");
  }
  return url;
}

}  // namespace whale::tools
