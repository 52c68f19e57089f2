#include "gateway/state/client_hosts.h"

#include <algorithm>

namespace whale::gateway {
namespace {

// By presence. A connect that times out can take 2 minutes between questions.
constexpr std::array<int64_t, 4> kPresenceNs = {150'000'000'000, 30'000'000'000,
                                                10'000'000'000, 3'000'000'000};
// A client that starts asks several times, and peers report with a delay.
constexpr int64_t kMinQuestions = 3;
constexpr int64_t kMinAskingNs = 5'000'000'000;

}  // namespace

Presence ClientHosts::Host::PresenceAt(int64_t now_ns) const {
  size_t level = until_ns.size() - 1;
  while (level > 0 && until_ns[level] <= now_ns) --level;
  return static_cast<Presence>(level);
}

void ClientHosts::Note(const std::string& ip, Presence presence,
                       int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  if (hosts_.size() >= kMaxHosts && !hosts_.contains(ip)) return;
  Host& host = hosts_[ip];
  for (size_t level = 0; level <= static_cast<size_t>(presence); ++level) {
    host.until_ns[level] =
        std::max(host.until_ns[level], now_ns + kPresenceNs[level]);
  }
}

bool ClientHosts::IsClaimDue(const std::string& ip, bool is_busy,
                             int64_t now_ns) {
  constexpr int64_t kClaimPauseNs = 500'000'000;
  const std::lock_guard lock(mutex_);
  const auto found = hosts_.find(ip);
  if (found == hosts_.end()) return false;
  int64_t& claim_at_ns = found->second.claim_at_ns[is_busy ? 1 : 0];
  if (now_ns < claim_at_ns) return false;
  claim_at_ns = now_ns + kClaimPauseNs;
  return true;
}

void ClientHosts::Claim(const std::string& ip, const Master& master,
                        bool is_busy, int64_t served_after_ns, int64_t now_ns) {
  if (master.is_chooser) {
    // The master also keeps a program that pauses. But while this gateway was
    // cut off, the program may have moved, and left its connection behind.
    Note(ip, Presence::kUses, is_busy ? now_ns : served_after_ns);
  } else if (is_busy && master.presence != Presence::kUses) {
    Note(ip, Presence::kUses, now_ns);
  }
}

void ClientHosts::OnAsked(const std::string& ip, uint64_t unvisited_id,
                          int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  const auto found = hosts_.find(ip);
  if (found == hosts_.end()) return;
  Host& host = found->second;
  if (host.unvisited_id != unvisited_id ||
      now_ns - host.last_asked_ns > kPresenceNs[0]) {
    host = {.until_ns = host.until_ns,
            .unvisited_id = unvisited_id,
            .first_asked_ns = now_ns};
  }
  ++host.questions;
  host.last_asked_ns = now_ns;
}

void ClientHosts::Describe(const std::string& ip, int64_t now_ns,
                           Chooser* chooser) const {
  const std::lock_guard lock(mutex_);
  const auto found = hosts_.find(ip);
  if (found == hosts_.end()) return;
  const Host& host = found->second;
  chooser->presence = host.PresenceAt(now_ns);
  if (host.questions >= kMinQuestions &&
      host.last_asked_ns - host.first_asked_ns >= kMinAskingNs) {
    chooser->unreached_id = host.unvisited_id;
  }
}

ClientDigests ClientHosts::Digests(uint64_t own_id, int64_t now_ns) const {
  const std::lock_guard lock(mutex_);
  ClientDigests digests;
  for (const auto& [ip, host] : hosts_) {
    const Presence presence = host.PresenceAt(now_ns);
    if (presence != Presence::kNone)
      digests[ClientDigest(own_id, ip)] = presence;
  }
  return digests;
}

void ClientHosts::DropFaded(int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  absl::erase_if(hosts_, [now_ns](const auto& entry) {
    return entry.second.until_ns[0] <= now_ns;
  });
}

}  // namespace whale::gateway
