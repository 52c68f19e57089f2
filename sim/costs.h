// What work costs in simulated time, for benchmarks.
//
// Costs are charged where a process uses its fabric or its memory, so they are
// the same for all code that runs there. Other work is free, unless it is
// reported by OnApplied. A fabric or memory without a Cpu charges nothing, as
// in ordinary runs.
//
// Thread-safety: none. Ownership: a Host outlives its Cpus.
#ifndef WHALE_SIM_COSTS_H_
#define WHALE_SIM_COSTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "fabric/fabric.h"
#include "pmem/media_model.h"
#include "sim/world.h"

namespace whale::sim {

// The defaults are assumptions for 100 Gbit/s RDMA and three Optane modules.
// bench/replication/calibrate.sh measures others.
struct Costs {
  // --- Latencies ---
  int64_t one_way_ns = 900;
  int64_t flush_ns = 900;  // at the target, also of a READ
  // --- CPU time ---
  int64_t post_ns = 150;            // a doorbell, or a message to a server
  int64_t further_request_ns = 60;  // under the same doorbell
  int64_t poll_ns = 60;             // a completion
  int64_t message_ns = 350;         // from a server
  int64_t request_ns = 700;         // from a client
  int64_t reply_ns = 150;           // to a client
  int64_t apply_ns = 200;           // a record that has come without a message
  int64_t write_back_ns = 60;
  int64_t fence_ns = 100;  // if the media's queue is not full
  // --- Shared by the processes of a host ---
  int64_t link_bytes_per_us = 12'500;  // outgoing
  int64_t packet_header_bytes = 60;
  int64_t media_bytes_per_us = 6'000;
  int64_t media_queue_ns = 2'000;  // of writes that count as durable
};

// The link and the memory modules of one machine.
class Host {
 public:
  Host(const World* world, const Costs* costs) : world_(world), costs_(costs) {}

  const Costs& costs() const { return *costs_; }
  int64_t now_ns() const { return world_->now_ns(); }
  pmem::MediaModel& media() { return media_; }

  // Returns when a packet that is ready at `ready_ns` has left.
  int64_t Transmit(int64_t ready_ns, uint64_t payload_bytes);
  // Returns when all that media() has been given is durable.
  int64_t DurableAt();

 private:
  const World* const world_;
  const Costs* const costs_;
  pmem::MediaModel media_;
  uint64_t queued_bytes_ = 0;  // of media_.media_bytes()
  // In picoseconds, since a small write takes few nanoseconds.
  int64_t link_free_ps_ = 0;
  int64_t media_free_ps_ = 0;
};

// The time of one thread. A turn runs at one moment of the world, but what it
// sends leaves only when the work before is paid for.
class Cpu {
 public:
  // Clients are many, so their CPU time is free.
  Cpu(Host* host, bool is_client) : host_(host), is_client_(is_client) {}

  Host& host() { return *host_; }
  bool is_client() const { return is_client_; }
  // When the thread is done with all that it was charged for.
  int64_t free_at_ns() const { return std::max(free_at_ns_, host_->now_ns()); }

  void OnPost(std::span<const fabric::WorkRequest> requests);
  void OnSend(bool to_client);
  void OnEvent(const fabric::Event& event, bool from_client);
  void OnApplied(uint64_t records);
  void OnWriteBack();
  void OnFence();

 private:
  void Charge(int64_t ns);

  Host* const host_;
  const bool is_client_;
  int64_t free_at_ns_ = 0;
  bool has_written_back_ = false;  // since the last fence
};

}  // namespace whale::sim

#endif  // WHALE_SIM_COSTS_H_
