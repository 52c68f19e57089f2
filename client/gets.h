// Turns the requests of the bundler of gets into operations.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_GETS_H_
#define WHALE_CLIENT_GETS_H_

#include "client/call.h"
#include "client/cluster_view.h"
#include "client/dispatcher.h"
#include "client/env.h"
#include "client/get_bundler.h"
#include "client/home_reads.h"
#include "client/operation.h"
#include "client/operations.h"
#include "client/read_habits.h"
#include "client/submitter.h"
#include "client/value_memory.h"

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

#endif  // WHALE_CLIENT_GETS_H_
