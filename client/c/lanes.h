// The operations that one thread has started on a shared client.
//
// Their results come from whichever thread drives the client, and wait in the
// lane until its own thread polls.
//
// Thread-safety: a lane is for its thread, and Lanes for any.
#ifndef WHALE_CLIENT_C_LANES_H_
#define WHALE_CLIENT_C_LANES_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "client/c/result.h"
#include "client/shared/combiner.h"

namespace whale::c {

class Lane : public std::enable_shared_from_this<Lane> {
 public:
  // The callback for any reply of the SDK. If it is dropped instead, because
  // the client is shut down, the result says so.
  class Finish {
   public:
    Finish(std::shared_ptr<Lane> lane, std::unique_ptr<Result> new_result)
        : result(std::move(new_result)), lane_(std::move(lane)) {}
    Finish(Finish&&) noexcept = default;
    ~Finish();

    template <typename Reply>
    void operator()(Reply reply) {
      result->Set(std::move(reply));
      lane_->Arrive(std::move(result));
    }

    std::unique_ptr<Result> result;

   private:
    std::shared_ptr<Lane> lane_;
  };

  explicit Lane(std::weak_ptr<client::Combiner> combiner)
      : alive_(std::move(combiner)), combiner_(alive_.lock().get()) {}

  bool is_of(const client::Combiner* combiner) const {
    return combiner_ == combiner && !is_orphan();
  }
  bool is_orphan() const { return alive_.expired(); }

  Finish Expect(std::unique_ptr<Result> result);
  // As whale_poll(). A callback may close the client.
  size_t Poll(absl::Duration wait);
  // Ends a Poll now or the next one. Only for tasks, on any thread.
  void Wake() { combiner_->Signal(&seat_); }
  size_t in_flight() const { return expected_ + results.finished.size(); }

  Results results;
  whale_cluster_info cluster = {};  // of the last whale_cluster()

 private:
  void Arrive(std::unique_ptr<Result> result);

  const std::weak_ptr<client::Combiner> alive_;
  client::Combiner* const combiner_;
  client::Combiner::Seat seat_;
  size_t expected_ = 0;
  std::mutex mutex_;
  std::vector<std::unique_ptr<Result>> arrived_;  // guarded by mutex_
};

// The lanes of one client. A lane ends with its thread.
class Lanes {
 public:
  explicit Lanes(client::Combiner* combiner)
      : combiner_(combiner, [](client::Combiner*) {}) {}

  std::shared_ptr<Lane> OfThisThread() const;
  // As whale_wake_all().
  void WakeAll() const;

 private:
  const std::shared_ptr<client::Combiner> combiner_;  // owns nothing
  mutable std::mutex mutex_;
  mutable std::vector<std::weak_ptr<Lane>> all_;  // guarded by mutex_
};

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_LANES_H_
