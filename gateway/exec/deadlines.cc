#include "gateway/exec/deadlines.h"

#include <algorithm>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "gateway/draft/step.h"
#include "gateway/exec/attempt.h"

namespace whale::gateway {
namespace {

// Refused clients return at once, so a shorter wait costs more CPU time.
constexpr int64_t kSweepsUntilShed = 2;
// They keep an overloaded key busy until the refused clients are back.
constexpr ptrdiff_t kNeverShed = 64;

using CallSet = absl::flat_hash_set<const Call*>;

// Returns the number of clients in the queue.
int64_t RestartHeldBack(const KeyQueue& queue, int64_t now_ns) {
  absl::flat_hash_set<const CallOwner*> ahead;
  for (ptrdiff_t i = 0; i < std::ssize(queue.waiters); ++i) {
    Call& call = *queue.waiters[i].call;
    if (!ahead.insert(&call.owner()).second && i >= queue.taken) {
      call.state().ready_ns = now_ns;
    }
  }
  return std::ssize(ahead);
}

void ChooseToShed(const KeyQueue& queue, int64_t now_ns, CallSet* shed) {
  for (ptrdiff_t i = queue.taken; i + kNeverShed < std::ssize(queue.waiters);
       ++i) {
    const Call& call = *queue.waiters[i].call;
    const Step* const step = call.step();
    const bool has_begun =
        step != nullptr && (step->has_written() || step->losses > 0);
    if (!has_begun && now_ns - call.state().ready_ns >
                          kSweepsUntilShed * call.facts().deadline.sweep_ns()) {
      shed->insert(&call);
    }
  }
}

// Restarts the time of calls that are held back, and returns those to shed.
CallSet JudgeQueues(const std::vector<KeyQueue*>& queues, int64_t now_ns) {
  std::vector<const KeyQueue*> overloaded;
  for (KeyQueue* const queue : queues) {
    const KeyOverload::Sweep sweep{.now_ns = now_ns,
                                   .clients = RestartHeldBack(*queue, now_ns),
                                   .served = queue->served,
                                   .failed = queue->failed};
    const Facts& facts = queue->waiters.back().call->facts();
    if (queue->overload.OnSweep(sweep, facts.deadline.timeout_ns)) {
      overloaded.push_back(queue);
    }
  }
  CallSet shed;
  for (const KeyQueue* queue : overloaded) ChooseToShed(*queue, now_ns, &shed);
  return shed;
}

}  // namespace

void FailOverdueCalls(Executor& executor, int64_t now_ns) {
  // A copy, since the next calls of their clients may join it.
  const std::vector<Attempt*> aside(executor.aside().begin(),
                                    executor.aside().end());
  for (Attempt* const attempt : aside) attempt->CheckDeadlineAside();
  const std::vector<KeyQueue*> queues = executor.queues().WithBacklog();
  const CallSet shed = JudgeQueues(queues, now_ns);
  std::vector<Step*> overdue;
  for (KeyQueue* const queue : queues) {
    const auto leaves = [&](const KeyQueue::Waiter& waiter) {
      if (!waiter.call->IsOverdue() && !shed.contains(waiter.call)) {
        return false;
      }
      ++queue->failed;
      Step& step = Executor::StepOf(*waiter.call, queue);
      if (step.queues.front() == queue) overdue.push_back(&step);
      executor.queues().MarkDue(queue);
      return true;
    };
    auto& waiters = queue->waiters;
    waiters.erase(
        std::remove_if(waiters.begin() + queue->taken, waiters.end(), leaves),
        waiters.end());
  }
  // Only now, because their clients' next calls join the queues.
  for (Step* const step : overdue) {
    step->Fail(shed.contains(&step->call)
                   ? absl::UnavailableError(
                         "nothing was written: more clients wait for its key "
                         "than can be served in time; retry after a pause")
                   : WaitedTooLongFor("other commands on its keys"));
  }
  executor.Continue();
}

}  // namespace whale::gateway
