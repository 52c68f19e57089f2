// The keys that gateways get, each second, to learn whether a shard serves.
//
// Such a get is linearizable like any other. But no client waits for it, so
// servers renew no peer leases for the next one. The key marks such a get.
#ifndef WHALE_PROTO_PROBE_KEYS_H_
#define WHALE_PROTO_PROBE_KEYS_H_

namespace whale::wire {

// The name explains itself in `whale top`.
inline constexpr char kProbeKeyPrefix[] = "whale-gateway-probe:";

}  // namespace whale::wire

#endif  // WHALE_PROTO_PROBE_KEYS_H_
