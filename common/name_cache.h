// Looks names up on other threads, and keeps the last reply for each name.
//
// A lookup may outlast any attempt to connect: glibc waits 5 s for a dead name
// server before it asks the next. So a lookup belongs to its name, and not to
// an attempt. Each use of a name renews it. The addresses are kept until a
// lookup returns others. "No such name" drops none: glibc also says so when the
// name servers fail and nsswitch.conf has another source after them. So a kept
// address may be another host's by now, which the handshake must detect.
//
// Thread-safety: any thread. Ownership: a lookup that outlives the cache ends
// by itself.
#ifndef WHALE_COMMON_NAME_CACHE_H_
#define WHALE_COMMON_NAME_CACHE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "common/address.h"
#include "common/file_descriptor.h"
#include "common/socket_address.h"

namespace whale {

struct KnownName {
  std::vector<SocketAddress> addresses;  // the best first
  // Changes with the addresses. 0: the host is an IP, or was never resolved.
  uint64_t version = 0;
  bool is_resolving = false;
  std::string why_none;  // empty if there are addresses
  std::string trouble;   // of the name servers, and the fix; empty: none
};

// Returns false for IP addresses and for "localhost".
bool NeedsNameServer(const std::string& host);

class NameCache {
 public:
  // May block. Errors: kNotFound if there is no such name.
  using Resolve = std::function<absl::StatusOr<std::vector<SocketAddress>>(
      const std::string& host)>;

  // The cache of this process, which asks the system's resolver.
  static NameCache& Shared();
  explicit NameCache(Resolve resolve);

  // Starts no lookup.
  KnownName Peek(const HostPort& name) const;
  // Starts a lookup, unless one runs or has just ended. Never waits. If the
  // result `is_resolving`, the eventfd `done` is set when that ends.
  KnownName Ask(const HostPort& name,
                std::shared_ptr<const FileDescriptor> done = nullptr);
  // As Ask, but waits up to `patience` for a name without addresses. Otherwise
  // it waits only as long as a healthy name server takes, so that the caller
  // rarely gets an outdated address.
  KnownName Await(const HostPort& name, absl::Duration patience);

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace whale

#endif  // WHALE_COMMON_NAME_CACHE_H_
