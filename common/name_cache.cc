#include "common/name_cache.h"

#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstring>
#include <map>
#include <mutex>
#include <set>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace whale {
namespace {

using LookupClock = std::chrono::steady_clock;
using Resolved = absl::StatusOr<std::vector<SocketAddress>>;

// A server redials every 20 ms.
constexpr std::chrono::milliseconds kPauseBetweenLookups{200};
constexpr std::chrono::milliseconds kHealthyLookup{100};
constexpr std::chrono::seconds kSlowLookup{2};
constexpr char kCheckNameServers[] =
    "; check the name servers in /etc/resolv.conf";

struct NameEntry {
  std::vector<SocketAddress> addresses;
  uint64_t version = 0;
  absl::Status error;  // of the last lookup
  bool was_slow = false;
  bool is_resolving = false;
  LookupClock::time_point began;
  LookupClock::time_point next_lookup;
  std::set<std::shared_ptr<const FileDescriptor>> waiters;
};

Resolved AskSystem(const std::string& host) {
  Resolved resolved = ResolveAddress({host, 0});
  const auto message = resolved.status().message();
  if (absl::EndsWith(message, gai_strerror(EAI_NONAME)) ||
      absl::EndsWith(message, gai_strerror(EAI_NODATA))) {
    return absl::NotFoundError(message);
  }
  return resolved;
}

bool IsSameAddress(const SocketAddress& a, const SocketAddress& b) {
  return a.length_bytes == b.length_bytes &&
         std::memcmp(a.get(), b.get(), a.length_bytes) == 0;
}

void SetAddressPort(uint16_t port, SocketAddress* address) {
  if (address->family() == AF_INET) {
    reinterpret_cast<sockaddr_in&>(address->storage).sin_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in6&>(address->storage).sin6_port = htons(port);
  }
}

// The texts contain no time, so that the same trouble is logged once.
KnownName KnownOf(const HostPort& name, const NameEntry& entry) {
  KnownName known{.addresses = entry.addresses,
                  .version = entry.version,
                  .is_resolving = entry.is_resolving};
  for (SocketAddress& address : known.addresses) {
    SetAddressPort(name.port, &address);
  }
  // A name that has never resolved is more likely mistyped.
  if (!entry.error.ok() &&
      (!absl::IsNotFound(entry.error) || !entry.addresses.empty())) {
    known.trouble = absl::StrCat(entry.error.message(), kCheckNameServers);
  } else if (entry.was_slow ||
             (entry.is_resolving &&
              LookupClock::now() - entry.began >= kSlowLookup)) {
    known.trouble = absl::StrCat("resolving ", name.host, " takes more than ",
                                 kSlowLookup.count(), " s", kCheckNameServers);
  }
  if (!known.addresses.empty()) return known;
  if (entry.error.ok()) {
    known.why_none = absl::StrCat("the name ", name.host, " is being resolved",
                                  kCheckNameServers);
  } else {
    known.why_none = absl::IsNotFound(entry.error)
                         ? std::string(entry.error.message())
                         : known.trouble;
  }
  return known;
}

void EndLookup(Resolved resolved, NameEntry* entry) {
  const LookupClock::time_point now = LookupClock::now();
  entry->is_resolving = false;
  entry->was_slow = now - entry->began >= kSlowLookup;
  entry->next_lookup = now + kPauseBetweenLookups;
  entry->error = resolved.status();
  if (resolved.ok()) {
    // Name servers rotate the addresses of a name.
    entry->version += !std::is_permutation(
        resolved->begin(), resolved->end(), entry->addresses.begin(),
        entry->addresses.end(), IsSameAddress);
    entry->addresses = *std::move(resolved);
  }
  for (const auto& waiter : std::exchange(entry->waiters, {})) {
    eventfd_write(waiter->get(), 1);
  }
}

}  // namespace

bool NeedsNameServer(const std::string& host) {
  return !IsLoopbackHost(host) &&
         !ResolveAddress({host, 0}, AI_NUMERICHOST).ok();
}

struct NameCache::State {
  Resolve resolve;
  std::mutex mutex;
  std::condition_variable ended;
  std::map<std::string, NameEntry> entries;  // by host; guarded by mutex
};

NameCache::NameCache(Resolve resolve) : state_(std::make_shared<State>()) {
  state_->resolve = std::move(resolve);
}

NameCache& NameCache::Shared() {
  static NameCache* const cache = [] {
    static auto* const made = new NameCache(AskSystem);
    // A forked process has none of the threads that its lookups wait for.
    pthread_atfork([] { made->state_->mutex.lock(); },
                   [] { made->state_->mutex.unlock(); },
                   [] {
                     for (auto& [host, entry] : made->state_->entries) {
                       entry.is_resolving = false;
                     }
                     made->state_->mutex.unlock();
                   });
    return made;
  }();
  return *cache;
}

KnownName NameCache::Peek(const HostPort& name) const {
  if (Resolved ip = ResolveAddress(name, AI_NUMERICHOST); ip.ok()) {
    return {.addresses = *std::move(ip)};
  }
  const std::lock_guard lock(state_->mutex);
  return KnownOf(name, state_->entries[name.host]);
}

KnownName NameCache::Ask(const HostPort& name,
                         std::shared_ptr<const FileDescriptor> done) {
  if (Resolved ip = ResolveAddress(name, AI_NUMERICHOST); ip.ok()) {
    return {.addresses = *std::move(ip)};
  }
  const std::lock_guard lock(state_->mutex);
  NameEntry& entry = state_->entries[name.host];
  if (!entry.is_resolving && LookupClock::now() >= entry.next_lookup) {
    entry.is_resolving = true;
    entry.began = LookupClock::now();
    try {
      std::thread([state = state_, host = name.host] {
        Resolved resolved = state->resolve(host);
        const std::lock_guard ending(state->mutex);
        EndLookup(std::move(resolved), &state->entries[host]);
        state->ended.notify_all();
      }).detach();
    } catch (const std::system_error& error) {
      EndLookup(absl::ResourceExhaustedError(
                    absl::StrCat("cannot start a thread to resolve ", name.host,
                                 ": ", error.what())),
                &entry);
    }
  }
  if (entry.is_resolving && done != nullptr) {
    entry.waiters.insert(std::move(done));
  }
  return KnownOf(name, entry);
}

KnownName NameCache::Await(const HostPort& name, absl::Duration patience) {
  if (KnownName known = Ask(name); !known.is_resolving) return known;
  std::unique_lock lock(state_->mutex);
  const NameEntry& entry = state_->entries[name.host];
  const LookupClock::time_point began = entry.began;
  const LookupClock::time_point until =
      entry.addresses.empty()
          ? LookupClock::now() +
                absl::ToChronoNanoseconds(std::min(patience, absl::Hours(1)))
          : began + kHealthyLookup;
  state_->ended.wait_until(
      lock, until, [&] { return !entry.is_resolving || entry.began != began; });
  return KnownOf(name, entry);
}

}  // namespace whale
