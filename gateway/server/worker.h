// One thread of the gateway with its connections and its clients of the store.
// It sleeps in one epoll for all of them.
//
// Thread-safety: Post, Admit, OnPeersChanged, Pause, Stop and clients from any
// thread; the rest is for the worker's own connections.
#ifndef WHALE_GATEWAY_SERVER_WORKER_H_
#define WHALE_GATEWAY_SERVER_WORKER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/time/time.h"
#include "common/adaptive_spin.h"
#include "common/clock.h"
#include "common/file_descriptor.h"
#include "fabric/tcp/stream.h"
#include "gateway/server/accounts.h"
#include "gateway/server/connection.h"
#include "gateway/server/logins.h"
#include "gateway/server/monitor.h"
#include "gateway/server/side_thread.h"
#include "gateway/session/session.h"

namespace whale::gateway {

struct WorkerOptions {
  // Memory for requests, replies, and what commands fetch (fetch_budget.h). If
  // the first two exceed it, the client that holds most is cut off.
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
  bool is_trusted = false;  // has the gateway's own rights
  bool is_on_sentinel_port = false;
};

class Worker {
 public:
  // All of them outlive the worker's thread.
  struct Shared {
    Facts* facts;
    Stats* stats;  // this worker's
    Opener* opener;
    Monitor* monitor;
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
  bool is_pausing() const { return is_pausing_; }
  // Ends all connections. REQUIRES: paused.
  void Stop();
  // Waits for the end of the thread. REQUIRES: stopped.
  void Join() { thread_.join(); }

  void Admit(Guest guest);
  // Runs `task` on the worker's thread.
  void Post(absl::AnyInvocable<void()> task);
  // Subscribers hear of a new master now.
  void OnPeersChanged() {
    Post([this] { tick_at_ns_ = 0; });
  }
  size_t clients() const { return clients_.load(std::memory_order_relaxed); }

  Facts& facts() { return *facts_; }
  Stats& stats() { return *stats_; }
  FetchBudget& fetch_budget() { return fetch_budget_; }
  // Notes how much memory the connection holds now.
  void Count(Connection* connection);
  // The connection has something to do.
  void List(Connection* connection);
  // The connection has replies, but commands that came with theirs still run.
  // The replies leave together if that takes no longer than a moment, because
  // each packet costs both kernels more than the store does.
  void ListSoon(Connection* connection);
  void Authenticate(const std::string& token,
                    absl::AnyInvocable<void(absl::StatusOr<Account*>)> done);
  // See Session::Host.
  bool IsValid(const Account& account) const {
    return account.token.empty() || monitor_->IsValid(account.token);
  }
  void AfterShortWait(absl::AnyInvocable<void()> task);
  void AtNextTick(absl::AnyInvocable<void()> task);
  // `lines`: those of the workers before number `next`.
  void ListClients(Session::Host::ClientsDone done, size_t next = 0,
                   std::string lines = "");
  void RunAside(absl::AnyInvocable<void()> job,
                absl::AnyInvocable<void()> done);

 private:
  void Run();
  bool IsDone(int64_t now_ns) const;
  // Sets the time of commands, and fails those that are overdue.
  void AdvanceTime(int64_t now_ns);
  bool TakeTasks();
  bool LookAtSockets(int64_t timeout_ns);
  void ListDelayed();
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
  // Returns what it has held; 0 if no connection is open.
  size_t CutOffLargest();
  // Splits slow runs of GETs, and reads what waits behind slow commands.
  void HelpSlowPipelines(int64_t now_ns);
  size_t MaxAheadBytesOf(const Connection& connection, int64_t now_ns) const;
  void Remove(Connection* connection);
  void Watch(const Account& account);
  absl::StatusOr<Account*> AccountOf(
      const std::string& token, absl::StatusOr<std::unique_ptr<Client>> client);

  const WorkerOptions options_;
  Facts* const facts_;
  Stats* const stats_;
  Opener* const opener_;
  Monitor* const monitor_;
  const std::vector<std::unique_ptr<Worker>>& workers_;
  const bool has_tokens_;
  const FileDescriptor epoll_;
  const FileDescriptor wake_;  // eventfd

  std::mutex mutex_;
  std::vector<absl::AnyInvocable<void()>> tasks_;  // guarded by mutex_
  std::atomic<size_t> clients_ = 0;

  FetchBudget fetch_budget_{options_.buffer_bytes};
  Accounts accounts_;
  Logins logins_;
  Account* own_ = nullptr;          // of the gateway
  bool store_is_readable_ = false;  // the descriptor of some account
  absl::flat_hash_map<Connection*, std::unique_ptr<Connection>> connections_;
  std::vector<Connection*> listed_;
  std::vector<Connection*> serving_;
  std::vector<Connection*> delayed_;  // by ListSoon
  int64_t delayed_until_ns_ = INT64_MAX;
  size_t held_bytes_ = 0;             // by all connections
  int64_t drains_until_ns_ = 0;       // see FetchBudget::SetBuffered
  std::vector<Connection*> watched_;  // by HelpSlowPipelines
  int64_t help_at_ns_ = INT64_MAX;
  int64_t tick_at_ns_ = 0;
  int64_t sweep_at_ns_ = 0;
  int64_t probe_at_ns_ = 0;
  uint64_t outages_ = 0;  // of the readiness, when the last probe looked
  // Of AfterShortWait, with their times.
  std::deque<std::pair<int64_t, absl::AnyInvocable<void()>>> waiting_tasks_;
  std::vector<absl::AnyInvocable<void()>> tick_tasks_;
  bool is_pausing_ = false;
  std::optional<std::promise<void>> paused_;  // until it is
  int64_t give_up_at_ns_ = INT64_MAX;         // on commands that still run
  int64_t stop_at_ns_ = INT64_MAX;  // the thread ends then at the latest

  BootClock clock_;
  AdaptiveSpin spin_{&clock_, AdaptiveSpin::kMostNs};
  SideThread side_;     // ends before the connections whose scripts it runs
  std::thread thread_;  // last: it uses the rest
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_WORKER_H_
