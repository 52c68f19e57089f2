// Lets many threads make blocking calls on an engine that is made for one.
//
// A caller queues a task, which starts its operation, and waits for a signal.
// One of the waiting callers is the driver: it runs all queued tasks and polls
// the engine, until its own signal comes. Then another one takes over. So calls
// that wait together travel together, there is no thread of its own, and a
// single caller never sleeps anywhere but in the engine. The idea is flat
// combining (Hendler, Incze, Shavit and Tzafrir, SPAA 2010).
//
// Thread-safety: all functions from any thread. Tasks and the engine's Poll run
// on one thread at a time, and each sees all that earlier ones did. A caller
// sees all that the driver did before it signaled.
#ifndef WHALE_CLIENT_SHARED_COMBINER_H_
#define WHALE_CLIENT_SHARED_COMBINER_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/base/intrusive_list.h"
#include "client/shared/bells.h"

namespace whale::client {

class Combiner {
 public:
  using Task = absl::AnyInvocable<void()>;
  using Deadline = std::chrono::steady_clock::time_point;

  class Engine {
   public:
    virtual ~Engine() = default;
    // Sends what tasks have started, waits up to `wait` for an operation to
    // finish, and runs the callbacks.
    virtual void Poll(std::chrono::nanoseconds wait) = 0;
    // Ends a Poll now or the next one. Runs beside Poll and the tasks.
    virtual void Wake() = 0;
    // Drops all operations. It is the last call.
    virtual void Stop() = 0;
  };

  // Where one thread waits.
  class Seat : public ListNode<Seat> {
   private:
    friend class Combiner;

    Bells::Bell bell_ = 0;  // while it is in `sleepers_`
    bool is_signaled_ = false;
  };

  // The engine outlives it.
  explicit Combiner(Engine* engine) : engine_(engine) {}
  // Closes, and waits until all callers have left.
  ~Combiner();

  // Queues the task, and waits until the seat is signaled. After an error, the
  // task and what it has started never run again. Errors: kCancelled (closed),
  // kUnavailable (in the child of a fork).
  absl::Status Run(Seat* seat, Task task);
  // Queues the task, which runs once some thread waits. After Close, it is
  // destroyed instead.
  void Post(Task task);
  // As Post if no thread drives, so that the task runs before the next Poll of
  // the engine. Otherwise it does nothing, and returns false.
  bool PostIfIdle(Task task);
  // Waits until the seat is signaled or the deadline has passed. Errors as Run.
  absl::Status Await(Seat* seat, Deadline deadline);
  // Ends the seat's wait, now or the next one. Only for tasks and the engine.
  void Signal(Seat* seat);

  // Stops the engine. All waits end, and later ones fail.
  void Close();
  static absl::Status ClosedError();

 private:
  using Lock = std::unique_lock<std::mutex>;
  enum class State { kOpen, kClosing, kClosed };

  absl::Status Wait(Seat* seat, Deadline deadline, Task* task);
  void Drive(Seat* seat, Deadline deadline, Lock* lock);
  void Turn(Seat* seat, Deadline deadline, Lock* lock);
  void LetCallersReturn(Lock* lock);
  void Sleep(Seat* seat, Deadline deadline, Lock* lock);
  void Rouse(Seat* seat);
  void Close(Lock* lock);

  Engine* const engine_;
  std::vector<Task> running_;  // the driver's

  std::mutex mutex_;  // guards the rest, and `is_signaled_` of all seats
  std::condition_variable changed_;  // for Close and the destructor
  State state_ = State::kOpen;
  std::vector<Task> queue_;
  IntrusiveList<Seat, Seat> sleepers_;
  Bells bells_;
  size_t callers_ = 0;
  // Were roused, and have not run since. The driver reads it without the lock.
  std::atomic<size_t> waking_ = 0;
  size_t engine_wakers_ = 0;  // are inside Engine::Wake
  bool has_driver_ = false;
  bool driver_needs_wake_ = false;  // it polls, and has not seen `queue_`
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SHARED_COMBINER_H_
