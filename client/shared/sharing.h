// A whale::Client behind a Combiner: what the shared clients of C++ and C use.
//
// Thread-safety: as Combiner.
#ifndef WHALE_CLIENT_SHARED_SHARING_H_
#define WHALE_CLIENT_SHARED_SHARING_H_

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "client/shared/combiner.h"
#include "client/shared/forks.h"
#include "client/shared/keeper.h"
#include "whale/client.h"

namespace whale::client {

class ClientEngine final : public Combiner::Engine {
 public:
  explicit ClientEngine(std::unique_ptr<Client> client)
      : client_(std::move(client)) {}

  // Only for tasks.
  Client* client() const { return client_.get(); }

  void Poll(std::chrono::nanoseconds wait) override {
    if (wait.count() > 0) {
      client_->Poll(absl::FromChrono(wait));
    } else {
      client_->Poll();
    }
  }
  void Wake() override { client_->Wake(); }
  void Stop() override {
    client_.reset();
    open_.reset();
  }

 private:
  std::optional<OpenClient> open_{std::in_place};
  std::unique_ptr<Client> client_;
};

// A client and its combiner.
class Sharing {
 public:
  explicit Sharing(std::unique_ptr<Client> client)
      : engine_(std::move(client)) {}
  ~Sharing() { Close(); }

  // As Combiner::Close. No thread of the client is left afterwards.
  void Close() {
    combiner_.Close();
    keeper_.Stop();
  }

  Combiner& combiner() { return combiner_; }
  Keeper& keeper() { return keeper_; }
  Client* client() const { return engine_.client(); }  // only for tasks

  // Calls `start(client, done)` as a task, and returns what `done` gets.
  // `Result` is a Status or a StatusOr.
  template <typename Result, typename Start>
  Result Await(Start start) {
    // One pointer fits into a task and a callback without an allocation.
    struct {
      Sharing* sharing;
      Start* start;
      Result result;
      Combiner::Seat seat;
    } call{this, &start, Result(), {}};
    absl::Status status = combiner_.Run(&call.seat, [&call] {
      (*call.start)(call.sharing->client(), [&call](Result result) {
        call.result = std::move(result);
        call.sharing->combiner_.Signal(&call.seat);
      });
    });
    if (!status.ok()) return status;
    return std::move(call.result);
  }
  // The same for a function of the client that does not wait.
  template <typename Result, typename Function>
  Result Call(Function function) {
    return Await<Result>(
        [&function](Client* client, auto done) { done(function(client)); });
  }

 private:
  ClientEngine engine_;
  Combiner combiner_{&engine_};
  Keeper keeper_{&combiner_};
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SHARED_SHARING_H_
