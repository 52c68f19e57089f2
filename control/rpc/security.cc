#include "control/rpc/security.h"

#include <openssl/sha.h>

#include <array>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "common/address.h"

namespace whale::control {
namespace {

constexpr std::array<std::string_view, 4> kRoleNames = {
    "read-only", "read-write", "server", "admin"};
// Short ones can be guessed.
constexpr size_t kMinTokenBytes = 16;

absl::Status CheckFiles(const TlsFiles& tls) {
  if (tls.empty() ||
      (!tls.ca.empty() && !tls.certificate.empty() && !tls.key.empty())) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "TLS needs all three files: the CA, a certificate and its key");
}

absl::Status CheckPlaintext(bool allowed, std::string_view address) {
  if (allowed || IsLoopback(address)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      WithoutPassword(address),
      " is not of loopback: use TLS, or allow plaintext in a network where "
      "everybody is trusted"));
}

std::string TokenFingerprint(const std::string& token) {
  std::array<uint8_t, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const uint8_t*>(token.data()), token.size(),
         hash.data());
  return "sha256:" + absl::BytesToHexString(
                         {reinterpret_cast<const char*>(hash.data()), 4});
}

}  // namespace

std::string_view RoleName(Role role) {
  return kRoleNames[static_cast<size_t>(role)];
}

bool Permits(Role has, Role needed) {
  if (has == Role::kServer && needed == Role::kReadWrite) return false;
  return has >= needed;
}

absl::StatusOr<std::map<std::string, Role>> ParseTokens(std::string_view text) {
  std::map<std::string, Role> tokens;
  int number = 0;
  const std::string lines =
      absl::StrReplaceAll(absl::string_view(text.data(), text.size()),
                          {{"\r\n", "\n"}, {"\r", "\n"}});
  for (absl::string_view line : absl::StrSplit(lines, '\n')) {
    ++number;
    line = line.substr(0, line.find('#'));
    const std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar(" \t"), absl::SkipEmpty());
    if (words.empty()) continue;
    const auto wrong = [number](const std::string& what) {
      return absl::InvalidArgumentError(
          absl::StrCat("line ", number, " of the tokens: ", what));
    };
    if (words.size() != 2) return wrong("it must be ROLE TOKEN");
    size_t role = 0;
    while (role < kRoleNames.size() && kRoleNames[role] != words[0]) ++role;
    if (role == kRoleNames.size()) {
      // The words may be swapped, and this error reaches logs and the status.
      return wrong(absl::StrCat(
          words[0].size() < kMinTokenBytes ? words[0] : "the first word",
          " is none of read-only, read-write, server "
          "and admin"));
    }
    if (words[1].size() < kMinTokenBytes) {
      return wrong(absl::StrCat("a token must have at least ", kMinTokenBytes,
                                " characters"));
    }
    tokens[words[1]] = static_cast<Role>(role);
  }
  if (tokens.empty()) {
    return absl::InvalidArgumentError("there is no token in the file");
  }
  return tokens;
}

std::map<std::string, std::string> TokenNames(const std::string& text) {
  std::map<std::string, std::string> names;
  std::set<std::string> marked;
  for (absl::string_view line : absl::StrSplit(text, absl::ByAnyChar("\r\n"))) {
    line = absl::StripAsciiWhitespace(line);
    if (absl::ConsumePrefix(&line, "# name=")) {
      marked.emplace(line);
      continue;
    }
    const std::pair<std::string, std::string> parts = absl::StrSplit(line, '#');
    const std::vector<std::string> words =
        absl::StrSplit(parts.first, absl::ByAnyChar(" \t"), absl::SkipEmpty());
    if (words.size() != 2) continue;
    names[words[1]] = std::string(absl::StripAsciiWhitespace(parts.second));
  }
  for (auto& [token, name] : names) {
    const bool is_safe = name.size() < kMinTokenBytes ||
                         (marked.contains(name) && !names.contains(name));
    if (name.empty() || !is_safe) name = TokenFingerprint(token);
  }
  return names;
}

bool IsLoopback(std::string_view address) {
  const auto parsed = ParseHostPort(address, /*least_port=*/0);
  return parsed.ok() && IsLoopbackHost(parsed->host);
}

absl::Status CheckSecurity(const ClientSecurity& security,
                           std::string_view address) {
  if (!security.tls.empty()) return CheckFiles(security.tls);
  return CheckPlaintext(security.allow_plaintext, address);
}

absl::Status CheckChannels(const ClientSecurity& security,
                           const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    const absl::Status status = CheckSecurity(security, address);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status CheckSecurity(const ServerSecurity& security,
                           std::string_view address) {
  if (security.tls.empty()) {
    return CheckPlaintext(security.allow_plaintext, address);
  }
  const absl::Status files = CheckFiles(security.tls);
  if (!files.ok()) return files;
  if (!security.tokens_file.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "TLS says who somebody is, not what it may do: give --tokens FILE");
}

}  // namespace whale::control
