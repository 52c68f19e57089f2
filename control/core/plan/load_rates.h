// The load of the servers between two moments, and the part of each shard in
// it.
//
// Servers measure only their whole busy time. It is divided among the shards by
// their operations and bytes.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_LOAD_RATES_H_
#define WHALE_CONTROL_CORE_PLAN_LOAD_RATES_H_

#include <cstdint>
#include <map>

#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// By server.
using LoadTotals = std::map<uint32_t, proto::ServerLoad>;

// In cores.
struct ServerRate {
  double busy = 0;
  std::map<uint32_t, double> shards;
};
using LoadRates = std::map<uint32_t, ServerRate>;

// REQUIRES: both have the same processes, `last` is later for each, and no
// shard of `state` has changed in between.
LoadRates RatesBetween(const LoadTotals& first, const LoadTotals& last,
                       const proto::StoredState& state);

// Returns true if the server is above 60 % busy, and 1.3 times the mean.
bool IsHot(const LoadRates& rates, uint32_t server);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_LOAD_RATES_H_
