// One thread of the gateway with its connections and its clients of the store.
// It sleeps in one epoll for all of them.
//
// Thread-safety: all public functions from any thread. Connections use only
// worker_parts.h.
#ifndef WHALE_GATEWAY_SERVER_WORKER_H_
#define WHALE_GATEWAY_SERVER_WORKER_H_

#include <atomic>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "common/adaptive_spin.h"
#include "common/clock.h"
#include "common/file_descriptor.h"
#include "common/job_thread.h"
#include "fabric/tcp/stream.h"
#include "gateway/server/accounts.h"
#include "gateway/server/connection.h"
#include "gateway/server/monitor.h"
#include "gateway/server/worker_parts.h"
#include "gateway/session/session.h"

namespace whale::gateway {

struct WorkerOptions {
  // Memory for requests (input_budget.h), replies, and what commands fetch
  // (fetch_budget.h). If unread replies exceed it, the client that has the most
  // is cut off.
  uint64_t buffer_bytes = 256 << 20;
  // A client that takes nothing for so long, although it was sent something, is
  // cut off.
  absl::Duration stall_timeout = absl::Seconds(60);
};

// A client that has just connected.
struct Guest {
  std::unique_ptr<fabric::tcp::Stream> stream;
  uint64_t id = 0;
  std::string address;
  bool is_on_sentinel_port = false;
  // Not empty: it only gets this reply, and does not count in Facts::clients.
  std::string refusal;
};

class Worker {
 public:
  // All of them outlive the worker's thread.
  struct Shared {
    Facts* facts;
    Stats* stats;  // this worker's
    Opener* opener;
    Monitor* monitor;
    RefusalLog* refusals;
    // Complete before the first client is admitted.
    const std::vector<std::unique_ptr<Worker>>* workers;
  };
  // `client`: with the gateway's own rights; null: it has none.
  Worker(const WorkerOptions& options, const Shared& shared,
         std::unique_ptr<Client> client, bool has_tokens);
  // REQUIRES: stopped, and the opener is gone.
  ~Worker();

  // As Drain, but all connections stay open, and those to the sentinel work.
  // The result is ready when clients have all replies. Commands that still run
  // after some seconds get UNCERTAIN.
  std::future<void> Pause();
  // Ends all connections. REQUIRES: paused.
  void Stop();
  // Waits for the end of the thread. REQUIRES: stopped.
  void Join() { thread_.join(); }

  void Admit(Guest guest);
  // Subscribers hear of a new master now.
  void OnPeersChanged() {
    tasks_.Post([this] { tasks_.TickAt(0); });
  }
  size_t clients() const { return clients_.load(std::memory_order_relaxed); }
  // Those of them that have a refusal.
  size_t refused_clients() const { return refused_clients_; }

 private:
  void Run();
  // `lines`: those of the workers before number `next`.
  void ListClients(Session::Host::ClientsDone done, size_t next = 0,
                   std::string lines = "");
  bool IsDone(int64_t now_ns) const;
  // Sets the time of commands, and fails those that are overdue.
  void AdvanceTime(int64_t now_ns);
  bool LookAtSockets(int64_t timeout_ns);
  bool ServeListed(int64_t now_ns);
  // Returns true if callbacks ran.
  bool PollStore();
  void Sleep(int64_t now_ns);
  // Ends each connection as QUIT does, at a moment when all that its client has
  // sent has started. Else go-redis would send the first part of a pipeline
  // again. A client that leaves no such moment is ended after a second.
  void Drain(int64_t now_ns);
  // `drains_commands`: some connection that is to end has running commands.
  void ContinueDrain(Connection* connection, int64_t now_ns,
                     bool drains_commands);
  void ContinuePause(int64_t now_ns);
  // Does what is due once a second, or more often during Drain.
  void Tick(int64_t now_ns);
  void CutOff(Connection* connection, const std::string& why);
  void CutOffIfStalled(Connection* connection, int64_t now_ns);
  void Probe(int64_t now_ns);
  void LimitMemory();
  void CutOffBacklogs();
  // Lets those continue that wait for memory, if it is there.
  void Grant(BufferUse& use);
  // Makes clients that have stopped in the middle of a request give way.
  void CutOffStopped(int64_t now_ns);
  // Reads what waits behind slow commands, and notices slow clients.
  void HelpSlowPipelines(int64_t now_ns);
  size_t MaxAheadBytesOf(const Connection& connection, int64_t now_ns) const;
  void Remove(Connection* connection);

  const WorkerOptions options_;
  Facts* const facts_;
  Stats* const stats_;
  const std::vector<std::unique_ptr<Worker>>& workers_;
  const FileDescriptor epoll_;

  std::atomic<size_t> clients_ = 0;
  std::atomic<size_t> refused_clients_ = 0;

  BootClock clock_;
  AdaptiveSpin spin_{&clock_, AdaptiveSpin::kMostNs};
  WorkerTasks tasks_;
  Buffers buffers_{.limit_bytes = options_.buffer_bytes};
  StoreClients store_;
  bool store_is_readable_ = false;  // the descriptor of some account
  ReadyList ready_;
  const WorkerParts parts_;
  absl::flat_hash_map<Connection*, std::unique_ptr<Connection>> connections_;
  std::vector<ReadyList::Entry*> serving_;
  std::vector<Connection*> watched_;  // by HelpSlowPipelines
  int64_t help_at_ns_ = INT64_MAX;
  int64_t sweep_at_ns_ = 0;
  int64_t probe_at_ns_ = 0;
  uint64_t outages_ = 0;  // of the readiness, when the last probe looked
  bool is_pausing_ = false;
  std::optional<std::promise<void>> paused_;  // until it is
  int64_t give_up_at_ns_ = INT64_MAX;         // on commands that still run
  int64_t stop_at_ns_ = INT64_MAX;  // the thread ends then at the latest

  // It ends before the connections whose scripts it runs.
  JobThread side_{JobThread::Start::kAtOnce};
  std::thread thread_;  // last: it uses the rest
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_WORKER_H_
