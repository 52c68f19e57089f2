// Servers that run side by side on one host: `whale serve --workers N`.
//
// Worker K of host H is server H * 100 + K. The workers of a host share the
// shards: shard S can only be at worker S % N + 1, on each host. So the pool of
// a worker has room for its own part of the shards, and a worker needs
// connections only to the workers with the same number on other hosts.
//
// Thread-safety: pure functions.
#ifndef WHALE_COMMON_WORKERS_H_
#define WHALE_COMMON_WORKERS_H_

#include <cstdint>

namespace whale {

// The most workers of a host, and the most hosts that can have several.
inline constexpr uint32_t kMaxWorkers = 99;
inline constexpr uint32_t kMaxWorkerHosts = 99;

// With three replicas, so many shards give each server one primary.
inline constexpr uint32_t kShardsPerWorker = 3;

// Returns the shards of a new cluster, unless the operator gives a number. One
// shard keeps all commands atomic, but only one worker of each host can hold
// it.
constexpr uint32_t DefaultShards(uint32_t workers) {
  return workers == 1 ? 1 : kShardsPerWorker * workers;
}

constexpr uint32_t WorkerServer(uint32_t host, uint32_t worker) {
  return host * (kMaxWorkers + 1) + worker;
}
constexpr uint32_t HostOfWorker(uint32_t server) {
  return server / (kMaxWorkers + 1);
}
constexpr uint32_t NumberOfWorker(uint32_t server) {
  return server % (kMaxWorkers + 1);
}

// Returns the worker that holds a shard on each of its hosts.
constexpr uint32_t WorkerOfShard(uint32_t workers, uint32_t shard) {
  return shard % workers + 1;
}

// Returns true if the server can hold the shard. `workers`: of each host; 1: a
// server can hold every shard, whatever its id.
constexpr bool CanHold(uint32_t workers, uint32_t server, uint32_t shard) {
  return workers == 1 ||
         NumberOfWorker(server) == WorkerOfShard(workers, shard);
}

// Returns how many of `shards` shards the server can hold.
constexpr uint32_t ShardsHeld(uint32_t workers, uint32_t server,
                              uint32_t shards) {
  if (workers == 1) return shards;
  return (shards + workers - NumberOfWorker(server)) / workers;
}

// Returns true if a host with so many workers has a server with this id.
constexpr bool IsWorkerServer(uint32_t workers, uint32_t server) {
  const uint32_t host = HostOfWorker(server);
  const uint32_t worker = NumberOfWorker(server);
  return host >= 1 && host <= kMaxWorkerHosts && worker >= 1 &&
         worker <= workers;
}

}  // namespace whale

#endif  // WHALE_COMMON_WORKERS_H_
