// What a connection may use of its worker.
//
// Thread-safety: none. Ownership: the worker owns all of it.
#ifndef WHALE_GATEWAY_SERVER_WORKER_PARTS_H_
#define WHALE_GATEWAY_SERVER_WORKER_PARTS_H_

#include <cstddef>
#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "common/job_thread.h"
#include "gateway/server/ready_list.h"
#include "gateway/server/refusal_log.h"
#include "gateway/server/store_clients.h"
#include "gateway/server/worker_tasks.h"
#include "gateway/state/input_budget.h"

namespace whale::gateway {

// The memory of all connections of a worker.
struct BufferUse {
  void TellBudget(int64_t now_ns) {
    fetch_budget.SetBuffered(held_bytes, now_ns < drains_until_ns);
  }

  size_t all_bytes() const { return held_bytes + fetch_budget.used_bytes(); }

  FetchBudget fetch_budget;
  InputBudget input_budget;
  size_t held_bytes = 0;
  int64_t drains_until_ns = 0;  // see FetchBudget::SetBuffered
};

struct WorkerParts {
  Facts* facts;
  Stats* stats;
  WorkerTasks* tasks;
  BufferUse* buffers;
  StoreClients* store;
  ReadyList* ready;
  JobThread* side;
  RefusalLog* refusals;
  const bool* is_pausing;  // see Worker::Pause
  absl::AnyInvocable<void(Session::Host::ClientsDone) const> list_clients;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_WORKER_PARTS_H_
