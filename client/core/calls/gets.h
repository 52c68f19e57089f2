// Turns the requests of the bundler of gets into operations.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_CALLS_GETS_H_
#define WHALE_CLIENT_CORE_CALLS_GETS_H_

#include "client/base/call.h"
#include "client/core/calls/submitter.h"
#include "client/core/route/dispatcher.h"
#include "client/core/route/get_bundler.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/operation.h"
#include "client/core/state/operations.h"
#include "client/core/state/read_habits.h"
#include "client/core/state/value_memory.h"
#include "client/core/transport/home_reads.h"

namespace whale::client {

class GetSender {
 public:
  GetSender(const Env* env, const ValueMemory* memory,
            const ClusterView* cluster, ReadHabits* habits,
            Operations* operations, Dispatcher* dispatcher,
            HomeReads* home_reads, Submitter* submitter)
      : env_(*env),
        memory_(*memory),
        cluster_(*cluster),
        habits_(*habits),
        operations_(*operations),
        dispatcher_(*dispatcher),
        home_reads_(*home_reads),
        submitter_(*submitter) {}

  // As GetBundler::Send.
  void Send(const GetRequest& request, Done&& done);

 private:
  void FillInBundle(const GetRequest& request, PendingOperation* pending);
  void FillInSingle(const GetRequest& request, PendingOperation* pending);

  const Env& env_;
  const ValueMemory& memory_;
  const ClusterView& cluster_;
  ReadHabits& habits_;
  Operations& operations_;
  Dispatcher& dispatcher_;
  HomeReads& home_reads_;
  Submitter& submitter_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_CALLS_GETS_H_
