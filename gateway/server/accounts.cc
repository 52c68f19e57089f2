#include "gateway/server/accounts.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <stop_token>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/rpc/token_source.h"
#include "gateway/server/token_check.h"

namespace whale::gateway {
namespace {

std::atomic<uint64_t> refused_accounts = 0;

}  // namespace

void Opener::Open(std::string token, Done done) {
  const auto queued = std::chrono::steady_clock::now();
  thread_.Add([this, queued, token = std::move(token),
               done = std::move(done)](const std::stop_token& stop) mutable {
    if (stop.stop_requested()) return;
    if (absl::FromChrono(std::chrono::steady_clock::now() - queued) >
        options_.timeout) {
      return done(absl::UnavailableError(
          "the login waited for other logins until the gateway's --timeout"));
    }
    // The SDK trims a token, so its variants would each take an account.
    const absl::Status is_token = control::CheckTokenCharacters(token);
    if (!is_token.ok()) return done(is_token);
    // A coordinator may have restarted without its tokens.
    const absl::Status has_tokens = CheckClusterHasTokens(options_);
    if (!has_tokens.ok()) return done(has_tokens);
    options_.token = token;
    done(Client::Connect(options_));
  });
}

uint64_t Accounts::refusals() { return refused_accounts; }

Account* Accounts::Find(const std::string& token) const {
  for (const auto& account : all_) {
    if (account->token == token) return account.get();
  }
  return nullptr;
}

absl::StatusOr<Account*> Accounts::Add(std::string token,
                                       std::unique_ptr<Client> client) {
  if (all_.size() >= kMaxTokens + (Find("") != nullptr ? 1 : 0)) {
    const auto unused =
        std::find_if(all_.begin(), all_.end(), [](const auto& account) {
          return account->users == 0 && account->client->in_flight() == 0;
        });
    if (unused == all_.end()) {
      ++refused_accounts;
      return absl::ResourceExhaustedError(absl::StrCat(
          "clients of this gateway use ", kMaxTokens,
          " different tokens already; start another gateway for others"));
    }
    all_.erase(unused);
  }
  return all_
      .emplace_back(
          std::make_unique<Account>(std::move(token), std::move(client)))
      .get();
}

}  // namespace whale::gateway
