// An optimistic transaction on the keys of one group (see Client::SameGroup).
//
//   whale::Transaction transaction(client);
//   const auto from = transaction.Get("{bank}alice");
//   ...
//   transaction.Put("{bank}alice", "90");
//   transaction.Put("{bank}bob", "110");
//   const auto result = transaction.Commit();
//   if (whale::FailedCondition(result.status())) { /* run it again */ }
//
// Get remembers a condition, Put and Delete collect, and Commit sends all as
// one batch. Transactions that commit are strictly serializable. Before that,
// two gets need not be of one moment.
//
// Thread-safety: one thread at a time; with a Client, that is the client's
// thread. With a SharedClient, the asynchronous calls block, and then run
// `done`. Ownership: the client outlives the transaction, and the transaction
// outlives its unfinished asynchronous gets.
#ifndef WHALE_CLIENT_INCLUDE_WHALE_TRANSACTION_H_
#define WHALE_CLIENT_INCLUDE_WHALE_TRANSACTION_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "whale/client.h"

namespace whale {

class SharedClient;

class Transaction {
 public:
  // In the order of the keys, with no value for a key that does not exist.
  using Reads = absl::StatusOr<std::vector<std::optional<ReadResult>>>;
  using ReadsDone = absl::AnyInvocable<void(Reads)>;

  explicit Transaction(Client* client) : client_(client) {}
  explicit Transaction(SharedClient* client) : shared_(client) {}
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  // Gives each later get and commit this timeout, as WriteOptions::timeout
  // does. Without a value, they have the client's again.
  void set_timeout(std::optional<absl::Duration> timeout) {
    timeout_ = timeout;
  }

  // As Client::Get. A key is read from the cluster once, and a key that this
  // transaction has written has that value, with version 0 and no TTL.
  absl::StatusOr<ReadResult> Get(std::string_view key);
  // `done` runs inside this call if the cluster need not be asked.
  void GetAsync(std::string_view key, Client::ReadDone done);
  // As a Get of each key, but the gets share their round trips. If one of them
  // fails, the call fails and the transaction has read none of them.
  Reads MultiGet(std::span<const std::string_view> keys);
  void MultiGetAsync(std::span<const std::string_view> keys, ReadsDone done);

  // The last write of a key counts. Of `options`, only the TTL and `typed` may
  // be set; else Commit fails with kInvalidArgument.
  void Put(std::string_view key, std::string_view value,
           const WriteOptions& options = {});
  void Delete(std::string_view key);

  // As Client::Commit. Conditions are in the order of the first gets, and
  // versions in that of the first writes. Afterwards the transaction is empty,
  // and can be used again.
  //
  // If it fails and the transaction is not used again, the next Commit sends
  // the same batch. But if the batch may have taken effect, as after
  // kDeadlineExceeded, the next Commit only returns that error again.
  absl::StatusOr<BatchResult> Commit(
      Durability durability = Durability::kCommitted);
  void CommitAsync(Durability durability, Client::CommitDone done);

 private:
  friend class TransactionInternals;  // for Transact

  // A commit, and how it has ended.
  struct Attempt {
    Batch batch;
    absl::Status status;
    bool may_repeat = true;
  };

  // Returns nothing if the cluster must be asked.
  std::optional<absl::StatusOr<ReadResult>> Known(std::string_view key) const;
  absl::StatusOr<ReadResult> Remember(absl::StatusOr<Observation> observed);
  // Returns the keys for which the cluster must be asked.
  std::vector<std::string_view> Unknown(
      std::span<const std::string_view> keys) const;
  // `observed` has the unknown ones of `keys`.
  Reads RememberAll(std::span<const std::string_view> keys,
                    absl::StatusOr<std::vector<Observation>> observed);
  void Write(const Mutation& mutation);
  // Errors: the batch is not to be sent.
  absl::StatusOr<std::shared_ptr<Attempt>> BeginAttempt(Durability durability);
  static void EndAttempt(const absl::Status& status, Attempt* attempt);

  Client* const client_ = nullptr;  // one of these two
  SharedClient* const shared_ = nullptr;
  std::shared_ptr<Attempt> last_;  // its callback may outlive the transaction
  Batch batch_;
  std::optional<absl::Duration> timeout_;
  absl::Status misuse_;
  bool is_unavailable_ = false;  // the last get has found the shard so
  bool needs_no_check_ = false;  // unless it writes; see Transact
  std::map<std::string, std::optional<ReadResult>, std::less<>> reads_;
  std::map<std::string, size_t, std::less<>> writes_;  // index of the mutation
};

}  // namespace whale

#endif  // WHALE_CLIENT_INCLUDE_WHALE_TRANSACTION_H_
