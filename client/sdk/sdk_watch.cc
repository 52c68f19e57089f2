// whale::Watch: a client::Watcher behind the calls of both clients.
#include <memory>
#include <string>
#include <utility>

#include "client/readers/watcher.h"
#include "client/sdk/sdk_impl.h"
#include "client/shared/forks.h"
#include "client/shared/sharing.h"
#include "common/status_macros.h"
#include "whale/shared_client.h"
#include "whale/watch.h"

namespace whale {

// Only the thread that runs the client uses it, except for position().
class Watch::State {
 public:
  using Done = client::Core::Done;

  explicit State(WatchOptions options) : options_(std::move(options)) {}

  void Start(Client* client, Done done) {
    if (client::HasInheritedClients())
      return done({.status = client::CheckNotForked()});
    if (watcher_ != nullptr && watcher_->is_running()) {
      done({.status = absl::FailedPreconditionError(
                "the watch was started before; make a new one")});
      return;
    }
    Client::Impl& impl = *client->impl_;
    watcher_ = std::make_shared<client::Watcher>(
        &impl.current_core(), &impl.shared_reads(), options_);
    watcher_->Begin(WithStatus(std::move(done)));
  }

  void Wait(absl::Duration wait, Done done) {
    if (client::HasInheritedClients())
      return done({.status = client::CheckNotForked()});
    if (watcher_ == nullptr) {
      done({.status = absl::FailedPreconditionError(
                "the watch has not begun; call Start first")});
      return;
    }
    watcher_->Wait(absl::ToInt64Nanoseconds(wait), WithStatus(std::move(done)));
  }

  absl::StatusOr<WatchResult> Pop(const absl::Status& waited) {
    WHALE_RETURN_IF_ERROR(waited);
    return watcher_->Pop();
  }

  std::string position(size_t unhandled) const {
    return watcher_ == nullptr ? "" : watcher_->position(unhandled);
  }

  // These return a callback that makes `done` run inside Client::Poll.
  static Done Later(Client* client, Client::WaitDone done) {
    return client->impl_->Later(
        [done =
             std::move(done)](const client::OperationResult& result) mutable {
          done(result.status);
        });
  }
  static Done Later(Client* client, std::shared_ptr<State> state,
                    NextDone done) {
    return Later(client, [state = std::move(state), done = std::move(done)](
                             const absl::Status& waited) mutable {
      done(state->Pop(waited));
    });
  }

 private:
  static client::Watcher::Done WithStatus(Done done) {
    return [done = std::move(done)](const absl::Status& status) mutable {
      done({.status = status});
    };
  }

  const WatchOptions options_;
  std::shared_ptr<client::Watcher> watcher_;
};

Watch::Watch(Client* client, WatchOptions options)
    : client_(client),
      shared_(nullptr),
      state_(std::make_shared<State>(std::move(options))) {}

Watch::Watch(SharedClient* client, WatchOptions options)
    : client_(nullptr),
      shared_(client),
      state_(std::make_shared<State>(std::move(options))) {}

absl::Status Watch::Start() {
  if (shared_ != nullptr) {
    return shared_->sharing_->Await<absl::Status>(
        [&](Client* client, auto done) {
          state_->Start(client, State::Later(client, done));
        });
  }
  return client_->impl_
      ->Await(
          [&](State::Done done) { state_->Start(client_, std::move(done)); })
      .status;
}

absl::StatusOr<WatchResult> Watch::Next(absl::Duration wait) {
  if (shared_ != nullptr) {
    return shared_->sharing_->Await<absl::StatusOr<WatchResult>>(
        [&](Client* client, auto done) {
          state_->Wait(wait, State::Later(client, state_, done));
        });
  }
  const client::OperationResult waited = client_->impl_->Await(
      [&](State::Done done) { state_->Wait(wait, std::move(done)); });
  return state_->Pop(waited.status);
}

std::string Watch::position(size_t unhandled) const {
  return state_->position(unhandled);
}

void Watch::StartAsync(Client::WaitDone done) {
  if (shared_ != nullptr) {
    done(Start());
  } else {
    state_->Start(client_, State::Later(client_, std::move(done)));
  }
}

void Watch::NextAsync(absl::Duration wait, NextDone done) {
  if (shared_ != nullptr) {
    done(Next(wait));
  } else {
    state_->Wait(wait, State::Later(client_, state_, std::move(done)));
  }
}

void Watch::WaitAsync(absl::Duration wait, Client::WaitDone done) {
  if (shared_ == nullptr) {
    state_->Wait(wait, State::Later(client_, std::move(done)));
    return;
  }
  done(shared_->sharing_->Await<absl::Status>([&](Client* client, auto waited) {
    state_->Wait(wait, State::Later(client, waited));
  }));
}

}  // namespace whale
