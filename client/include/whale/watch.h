// Follows the changes of all keys, across failovers and splits.
//
//   whale::Watch watch(&client, {.prefix = "user/"});
//   if (absl::Status started = watch.Start(); !started.ok()) return started;
//   while (true) {
//     const auto result = watch.Next(absl::Seconds(1));
//     if (!result.ok()) return result.status();
//     for (const whale::Change& change : result->changes) Use(change);
//   }
//
// Each change that commits after Start comes once, and those of one key come in
// order. A shard that does not reply delays only its own changes.
//
// With `with_expiry`, the watch mirrors its prefix: a map to which all its
// changes are applied follows the store. Without it, expiry is not reported.
//
//   - The present keys come first, as puts in no order, mixed with the changes
//     that commit meanwhile. Then one mark comes, a Change with `synced`. By
//     then, each key that has existed since Start has come.
//   - A key whose TTL ends comes as a delete with `expired`, once a server has
//     confirmed that. If it is written again first, only that write may come.
//   - An evicted key is an ordinary delete. A delete may name an absent key.
//   - The start costs a ListKeys of the prefix and a get for each key, and an
//     expiry costs a get. The watch keeps the names of keys with a TTL in
//     memory, and until the mark those of all keys.
//
// To continue after a restart of the program, store position() together with
// the effects of the changes, and give it to the next watch in its options.
// That watch misses and repeats nothing, or ends with one of these errors.
//
// An error of Next ends the watch. Then start a new one, and read all keys.
//   kOutOfRange          changes were missed, because the log was cleaned or a
//                        value was lost. Or some are undone: the cluster was
//                        put back to an earlier state, or has lost writes
//   kFailedPrecondition  the coordinator serves another cluster now
//
// Thread-safety: use a watch from one thread at a time. With a Client, that is
// the client's thread. Ownership: the client outlives all calls of the watch.
#ifndef WHALE_CLIENT_INCLUDE_WHALE_WATCH_H_
#define WHALE_CLIENT_INCLUDE_WHALE_WATCH_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "whale/client.h"

namespace whale {

class SharedClient;

struct WatchOptions {
  std::string prefix = {};     // only keys that begin with this
  bool with_reserved = false;  // as in ListOptions
  // Where to continue: Watch::position of a watch with the same two options.
  // Empty: at this moment.
  std::string position = {};
  // Also reports the present keys, and expiries. Not with a position.
  bool with_expiry = false;
  // The servers send no values. A put has an empty one, with its version and
  // expiry. A position fits with and without it. Not with `with_expiry`.
  bool keys_only = false;
};

// News of one shard. It is empty if the wait has ended without any.
struct WatchResult {
  uint32_t shard = 0;
  // In the order in which they took effect. It never ends inside a batch.
  std::vector<Change> changes = {};
  // Not OK: the shard has not replied within the client's timeout. The watch
  // keeps trying, and misses nothing.
  absl::Status stalled = {};
  bool resumed = false;  // the shard was stalled, and replies again
};

class Watch {
 public:
  using NextDone = absl::AnyInvocable<void(absl::StatusOr<WatchResult>)>;

  explicit Watch(Client* client, WatchOptions options = {});
  explicit Watch(SharedClient* client, WatchOptions options = {});
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  // Begins at this moment. Fails if a shard does not reply, and may be repeated
  // then. With a position, it waits for no shard. Its errors are then
  // kInvalidArgument (the text is changed, or of other keys) and
  // kFailedPrecondition (of another cluster).
  absl::Status Start();
  // Returns the next news, and waits up to `wait` for some.
  absl::StatusOr<WatchResult> Next(absl::Duration wait);

  // An opaque, printable text for the place after all changes that Next has
  // returned, except for the last `unhandled` ones of its last result. Empty
  // before Start, and with `with_expiry`. Results without changes advance it,
  // too: store it now and then, or the log is cleaned past the position of a
  // quiet prefix.
  std::string position(size_t unhandled = 0) const;

  // As the asynchronous calls of Client; the watch may be destroyed before
  // `done` runs. With a SharedClient they block, and then run `done`.
  void StartAsync(Client::WaitDone done);
  void NextAsync(absl::Duration wait, NextDone done);
  // As NextAsync, but leaves the news for Next. So none is lost if the caller
  // stops waiting.
  void WaitAsync(absl::Duration wait, Client::WaitDone done);

 private:
  class State;

  Client* const client_;  // one of these two
  SharedClient* const shared_;
  const std::shared_ptr<State> state_;
};

}  // namespace whale

#endif  // WHALE_CLIENT_INCLUDE_WHALE_WATCH_H_
