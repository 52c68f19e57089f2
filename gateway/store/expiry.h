// When a key expires: after a TTL, at a moment, or never.
//
// A moment is kept as such, so that PEXPIRETIME returns what PEXPIREAT has set.
#ifndef WHALE_GATEWAY_STORE_EXPIRY_H_
#define WHALE_GATEWAY_STORE_EXPIRY_H_

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "whale/client.h"

namespace whale::gateway {

struct Expiry {
  // From now on; infinite: the key stays.
  absl::Duration lifetime = absl::InfiniteDuration();
  // Finite if a client or the store has named the moment.
  absl::Time at = absl::InfiniteFuture();

  bool stays() const { return lifetime == absl::InfiniteDuration(); }
  bool is_over() const { return lifetime <= absl::ZeroDuration(); }
  absl::Time Moment() const {
    return at != absl::InfiniteFuture() ? at : absl::Now() + lifetime;
  }
  bool IsBefore(const Expiry& other) const {
    const bool has_moments =
        at != absl::InfiniteFuture() && other.at != absl::InfiniteFuture();
    return has_moments ? at < other.at : lifetime < other.lifetime;
  }
  // Returns `options` with this expiry.
  WriteOptions In(WriteOptions options) const {
    options.lifetime = lifetime;
    options.expires = at;
    return options;
  }
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_EXPIRY_H_
