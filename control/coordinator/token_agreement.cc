#include "control/coordinator/token_agreement.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string>

#include "absl/strings/str_cat.h"

namespace whale::control {
namespace {

// Returns two coordinators whose tokens differ, or an empty string.
std::string DisagreeingCoordinators(const proto::ServerReport& report) {
  const proto::CoordinatorProbe* first = nullptr;
  for (const proto::CoordinatorProbe& probe : report.coordinators()) {
    // A coordinator that has not replied yet has given no digest. One that
    // refuses this server gives none either, but differs from all that accept
    // it.
    const uint64_t digest = probe.access().tokens_digest();
    if (probe.is_silent() || (digest == 0 && !probe.refuses_token())) continue;
    if (first == nullptr) first = &probe;
    if (digest != first->access().tokens_digest()) {
      return absl::StrCat(first->address(), " and ", probe.address());
    }
  }
  return "";
}

bool IsOfRunningServer(const proto::ServerReport& report,
                       const proto::ClusterMap& map) {
  return std::ranges::any_of(map.servers(), [&report](const auto& server) {
    return server.server_id() == report.server_id() && server.alive();
  });
}

uint64_t DigestOf(std::string_view text) {
  std::array<uint8_t, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const uint8_t*>(text.data()), text.size(),
         hash.data());
  uint64_t digest = 0;
  std::memcpy(&digest, hash.data(), sizeof(digest));
  return digest;
}

}  // namespace

uint64_t TokensDigest(TokenSource* source) {
  std::string text;
  if (source != nullptr) {
    const auto tokens = source->Current();
    for (const auto& [token, role] : tokens->list) {
      absl::StrAppend(&text, std::string(RoleName(role)), " ", token, "\n");
    }
  }
  return DigestOf(text);
}

uint64_t TokenFingerprint(std::string_view token) {
  return std::max(DigestOf(token), kNoToken + 1);
}

AcceptedTokens AcceptedTokensOf(TokenSource* source) {
  if (source == nullptr) {
    return {.roles = {{kNoToken, static_cast<uint32_t>(Role::kAdmin)}}};
  }
  AcceptedTokens accepted;
  const auto tokens = source->Current();
  for (const auto& [token, role] : tokens->list) {
    accepted.roles[TokenFingerprint(token)] = static_cast<uint32_t>(role);
  }
  return accepted;
}

void JudgeTokenAgreement(proto::ClusterStatus* status) {
  std::string differing;
  for (proto::ServerReport& report : *status->mutable_reports()) {
    if (differing.empty() && IsOfRunningServer(report, status->map())) {
      differing = DisagreeingCoordinators(report);
    }
    for (proto::CoordinatorProbe& probe : *report.mutable_coordinators()) {
      if (probe.has_access()) probe.mutable_access()->clear_tokens_digest();
    }
  }
  if (differing.empty()) return;
  status->mutable_control_plane()->set_tokens_differ(true);
  status->add_warnings(absl::StrCat(
      "the coordinators at ", differing,
      " accept different tokens, so access changes with the leader; make "
      "each addition and revocation in the --tokens files of all"));
}

}  // namespace whale::control
