// Moves an amount between two accounts in one transaction. The cluster needs
// --key-tags or --shards 1.
//
//   whale_example_transfer [HOST:PORT]
#include <whale/client.h>
#include <whale/transaction.h>

#include <iostream>
#include <string>
#include <string_view>

#include "absl/strings/numbers.h"

namespace {

absl::Status Add(whale::Transaction& transaction, std::string_view account,
                 int amount) {
  const auto read = transaction.Get(account);
  if (!read.ok() && !absl::IsNotFound(read.status())) return read.status();
  int balance = 0;
  if (read.ok() && !absl::SimpleAtoi(read->value, &balance)) {
    return absl::InvalidArgumentError("an account holds no number");
  }
  transaction.Put(account, std::to_string(balance + amount));
  return absl::OkStatus();
}

absl::Status Run(whale::Client& client) {
  while (true) {
    whale::Transaction transaction(&client);
    absl::Status status = Add(transaction, "{bank}alice", -10);
    status.Update(Add(transaction, "{bank}bob", 10));
    if (!status.ok()) return status;
    status = transaction.Commit().status();
    if (whale::FailedCondition(status)) continue;  // another client was first
    switch (whale::WriteOutcomeOf(status)) {
      case whale::WriteOutcome::kApplied:
        std::cout << "transferred\n";
        return absl::OkStatus();
      case whale::WriteOutcome::kNotApplied:
        std::cout << "not transferred; it is safe to try again\n";
        return status;
      case whale::WriteOutcome::kUnknown:
        std::cout << "check the accounts before you try again\n";
        return status;
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  const auto client = whale::Client::Connect(
      {.coordinators = {argc > 1 ? argv[1] : "127.0.0.1:7400"},
       .timeout = absl::Seconds(60)});
  const absl::Status status = client.ok() ? Run(**client) : client.status();
  if (!status.ok()) std::cerr << status << "\n";
  return status.ok() ? 0 : 1;
}
