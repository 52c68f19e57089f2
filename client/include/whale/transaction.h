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
// Thread-safety: as the client. Ownership: the client outlives the transaction,
// and the transaction outlives its unfinished GetAsync calls.
#ifndef WHALE_CLIENT_INCLUDE_WHALE_TRANSACTION_H_
#define WHALE_CLIENT_INCLUDE_WHALE_TRANSACTION_H_

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "whale/client.h"

namespace whale {

class Transaction {
 public:
  explicit Transaction(Client* client) : client_(client) {}
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  // As Client::Get. A key is read from the cluster once, and a key that this
  // transaction has written has that value, with version 0 and no TTL.
  absl::StatusOr<ReadResult> Get(std::string_view key);
  // `done` runs inside this call if the cluster need not be asked.
  void GetAsync(std::string_view key, Client::ReadDone done);

  // The last write of a key counts. Of `options`, only the TTL and `typed` may
  // be set; else Commit fails with kInvalidArgument.
  void Put(std::string_view key, std::string_view value,
           const WriteOptions& options = {});
  void Delete(std::string_view key);

  // As Client::Commit. Conditions are in the order of the first gets, and
  // versions in that of the first writes. Afterwards the transaction is empty,
  // and can be used again.
  absl::StatusOr<BatchResult> Commit(
      Durability durability = Durability::kCommitted);
  void CommitAsync(Durability durability, Client::CommitDone done);

 private:
  // Returns nothing if the cluster must be asked.
  std::optional<absl::StatusOr<ReadResult>> Known(std::string_view key) const;
  absl::StatusOr<ReadResult> Remember(absl::StatusOr<Observation> observed);
  void Write(const Mutation& mutation);
  absl::StatusOr<Batch> Take(Durability durability);

  Client* const client_;
  Batch batch_;
  absl::Status misuse_;
  std::map<std::string, std::optional<ReadResult>, std::less<>> reads_;
  std::map<std::string, size_t, std::less<>> writes_;  // index of the mutation
};

}  // namespace whale

#endif  // WHALE_CLIENT_INCLUDE_WHALE_TRANSACTION_H_
