// What a connection may use of its worker.
//
// Thread-safety: none. Ownership: the worker owns all of it.
#ifndef WHALE_GATEWAY_SERVER_WORKER_PARTS_H_
#define WHALE_GATEWAY_SERVER_WORKER_PARTS_H_

#include <algorithm>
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

// The memory of connections that wait for each other when it is short.
struct BufferUse {
  size_t all_bytes() const { return held_bytes + fetch_budget.used_bytes(); }

  FetchBudget fetch_budget;
  InputBudget input_budget;
  size_t held_bytes = 0;
  int64_t drains_until_ns = 0;  // see FetchBudget::SetBuffered
};

// The memory of all connections of a worker. A client that sends a request or
// reads its replies slowly keeps memory for a long time. So such clients wait
// in lines of their own, and the others never wait behind them.
struct Buffers {
  // What the other connections hold, as far as those of `use` must respect it.
  // Both may fill three quarters of the limit, so prompt clients always have an
  // eighth.
  size_t BytesBeside(const BufferUse& use) const {
    return &use == &slow ? prompt.all_bytes()
                         : std::min(slow.all_bytes(), limit_bytes / 8 * 5);
  }
  size_t AllBytesFor(const BufferUse& use) const {
    return use.all_bytes() + BytesBeside(use);
  }
  void TellBudget(BufferUse& use, int64_t now_ns) const {
    use.fetch_budget.SetBuffered(use.held_bytes + BytesBeside(use),
                                 now_ns < use.drains_until_ns);
  }
  size_t held_bytes() const { return prompt.held_bytes + slow.held_bytes; }

  const size_t limit_bytes;
  BufferUse prompt{FetchBudget(limit_bytes), InputBudget(limit_bytes)};
  BufferUse slow{FetchBudget(limit_bytes), InputBudget(limit_bytes)};
};

struct WorkerParts {
  Facts* facts;
  Stats* stats;
  WorkerTasks* tasks;
  Buffers* buffers;
  StoreClients* store;
  ReadyList* ready;
  JobThread* side;
  RefusalLog* refusals;
  const bool* is_pausing;  // see Worker::Pause
  absl::AnyInvocable<void(Session::Host::ClientsDone) const> list_clients;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_WORKER_PARTS_H_
