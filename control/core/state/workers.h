// How the servers of a cluster share its shards if each host runs several of
// them (common/workers.h).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_WORKERS_H_
#define WHALE_CONTROL_CORE_STATE_WORKERS_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "common/workers.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns how many servers each host runs. `Message`: a server's report or the
// stored state.
template <typename Message>
uint32_t WorkersOf(const Message& message) {
  return std::max<uint32_t>(1, message.workers());
}

using whale::CanHold;

inline bool CanHold(const proto::StoredState& state, uint32_t server,
                    uint32_t shard) {
  return whale::CanHold(WorkersOf(state), server, shard);
}

// Returns true if both servers can hold the same shards.
inline bool SharePart(const proto::StoredState& state, uint32_t a, uint32_t b) {
  return WorkersOf(state) == 1 || NumberOfWorker(a) == NumberOfWorker(b);
}

// Where hosts run several servers, the id of a host stands for all of them.
inline bool IsHost(const proto::StoredState& state, uint32_t id) {
  return WorkersOf(state) > 1 && id >= 1 && id <= kMaxWorkerHosts;
}

inline std::vector<uint32_t> ServersNamed(const proto::StoredState& state,
                                          uint32_t id) {
  if (!IsHost(state, id)) return {id};
  std::vector<uint32_t> servers;
  for (uint32_t worker = 1; worker <= WorkersOf(state); ++worker) {
    servers.push_back(WorkerServer(id, worker));
  }
  return servers;
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_WORKERS_H_
