// Lower bounds for numbers that must never be issued twice, from sources other
// than the configuration store, which may be an old copy (protocol, section 8).
//
// Servers remember what earlier leaders told them, and their logs have the
// clients' sessions. The calendar covers a restart of all servers.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_UNIQUE_NUMBERS_H_
#define WHALE_CONTROL_CORE_STATE_UNIQUE_NUMBERS_H_

#include <cstdint>

#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// The first number of each kind that cannot have been used.
struct UnusedNumbers {
  uint64_t term = 0;  // and with it the versions of maps
  uint64_t client = 0;
  uint32_t ticket_key = 0;

  void Include(const UnusedNumbers& other);
};

// `calendar_s`: as in CoreOptions. Valid while, on average, fewer than 256
// clients a second and one leader in half an hour have come since the copy.
UnusedNumbers UnusedAt(uint64_t calendar_s);
UnusedNumbers UnusedBy(const proto::ServerReport& report);

// What servers are to remember. `next_client`: the next number to be issued.
proto::StoreWitness WitnessOf(const proto::StoredState& stored,
                              uint64_t next_client);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_UNIQUE_NUMBERS_H_
