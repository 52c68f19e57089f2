// A store for tests that carries out requests and delivers their replies in a
// random order, and fails some of them.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_TESTING_SHUFFLED_STORE_H_
#define WHALE_GATEWAY_TESTING_SHUFFLED_STORE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "common/prng.h"
#include "gateway/testing/memory_store.h"
#include "gateway/testing/test_store.h"

namespace whale::gateway {

class ShuffledStore final : public TestStore {
 public:
  explicit ShuffledStore(Prng* random) : random_(random) {}

  void Get(std::string_view key, Client::ReadDone&& done) override {
    Add(std::move(done), [this, key = std::string(key)](auto answer) {
      memory.Get(key, std::move(answer));
    });
  }
  void Write(const Mutation& mutation, Client::WriteDone&& done) override {
    Add(std::move(done), [this, owned = OwnedMutation(mutation)](auto answer) {
      memory.Write(owned.view(), std::move(answer));
    });
  }
  void Edit(std::string_view key, std::string_view edits,
            BytesDone done) override {
    Add(std::move(done),
        [this, key = std::string(key), edits = std::string(edits)](
            auto answer) { memory.Edit(key, edits, std::move(answer)); });
  }
  void Select(std::string_view key, std::string_view names,
              SelectDone done) override {
    using Result =
        absl::StatusOr<std::pair<absl::StatusOr<std::string>, uint64_t>>;
    using Done = absl::AnyInvocable<void(Result)>;
    Add(Done([done = std::move(done)](const Result& result) mutable {
          if (!result.ok()) return done(result.status(), /*watermark=*/0);
          done(result->first, result->second);
        }),
        [this, key = std::string(key),
         names = std::string(names)](Done answer) {
          memory.Select(key, names,
                        [answer = std::move(answer)](
                            const absl::StatusOr<std::string>& reply,
                            uint64_t watermark) mutable {
                          answer(std::pair(reply, watermark));
                        });
        });
  }
  void ListKeys(const ListOptions& options, ListDone done) override {
    Add(std::move(done), [this, options](auto answer) {
      memory.ListKeys(options, std::move(answer));
    });
  }
  void WaitReplicated(absl::Duration, Client::WaitDone done) override {
    steps_.emplace_back(
        [done = std::move(done)]() mutable { done(absl::OkStatus()); });
  }
  void Observe(std::string_view key, Client::ObserveDone done) override {
    Add(std::move(done), [this, key = std::string(key)](auto answer) {
      memory.Observe(key, std::move(answer));
    });
  }
  void Commit(const Batch& batch, CommitDone done) override {
    // The result is the index of the failed condition.
    using Result = absl::StatusOr<std::optional<size_t>>;
    using Done = absl::AnyInvocable<void(Result)>;
    Add(Done([done = std::move(done)](const Result& result) mutable {
          const auto failed = result.value_or(std::nullopt);
          done(failed ? absl::FailedPreconditionError("") : result.status(),
               failed);
        }),
        [this, batch](Done answer) {
          memory.Commit(batch, [answer = std::move(answer)](
                                   const absl::Status& status,
                                   std::optional<size_t> failed) mutable {
            answer(status.ok() || failed ? Result(failed) : Result(status));
          });
        });
  }
  bool has_version22() const override { return memory.has_version22(); }
  void TakeSnapshot(const client::SnapshotRequest& request,
                    WholeDone done) override {
    Add(std::move(done),
        [this, request, names = std::string(request.names)](auto answer) {
          client::SnapshotRequest kept = request;
          kept.names = names;
          memory.TakeSnapshot(kept, std::move(answer));
        });
  }
  // Now and then, a failover ends the snapshot.
  void AwaitPage(Client::WaitDone done) override {
    steps_.emplace_back([this, done = std::move(done)]() mutable {
      done(random_->Chance(0.01) ? absl::AbortedError("") : absl::OkStatus());
    });
  }
  void WriteInOrder(const client::BatchRequest& sequence,
                    BytesDone done) override {
    Add(std::move(done), [this, sequence](auto answer) {
      memory.WriteInOrder(sequence, std::move(answer));
    });
  }
  KeyPlacement placement() const override { return memory.placement(); }

  // Runs something else among the requests and replies.
  void Later(absl::AnyInvocable<void()> step) {
    steps_.push_back(std::move(step));
  }
  // Carries out one request or delivers one reply. Returns false if none waits.
  bool Step() {
    if (steps_.empty()) return false;
    std::swap(steps_[random_->Below(steps_.size())], steps_.back());
    auto step = std::move(steps_.back());
    steps_.pop_back();
    step();
    return true;
  }

  MemoryStore memory;
  // One request in five fails with one of these. After kDeadlineExceeded, the
  // request takes effect before the reply, after it, or never.
  std::vector<absl::StatusCode> failures;

 private:
  template <typename Done, typename Request>
  void Add(Done done, Request request) {
    if (!failures.empty() && random_->Below(5) == 0) {
      const absl::Status failure(failures[random_->Below(failures.size())],
                                 "planted");
      steps_.emplace_back(
          [done = std::move(done), failure]() mutable { done(failure); });
      if (!absl::IsDeadlineExceeded(failure) || random_->Chance(0.3)) return;
      done = [](auto) {};
    }
    steps_.emplace_back(
        [this, done = std::move(done), request = std::move(request)]() mutable {
          request(Done([this, &done](auto result) {
            steps_.emplace_back([done = std::move(done), result]() mutable {
              done(std::move(result));
            });
          }));
          memory.RunOne();
        });
  }

  Prng* const random_;
  std::vector<absl::AnyInvocable<void()>> steps_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_TESTING_SHUFFLED_STORE_H_
