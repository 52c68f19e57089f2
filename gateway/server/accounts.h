// The clients of the store that one worker has: one for each token that its
// connections use. So servers check each client's rights, and the gateway need
// not know any.
//
// Thread-safety: none, except Opener. Ownership: the accounts own their
// clients.
#ifndef WHALE_GATEWAY_SERVER_ACCOUNTS_H_
#define WHALE_GATEWAY_SERVER_ACCOUNTS_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/job_thread.h"
#include "gateway/session/session.h"
#include "gateway/store/client_store.h"
#include "whale/client.h"

namespace whale::gateway {

// Connects to the cluster on a thread of its own, since that takes long.
//
// Thread-safety: all functions from any thread. `done` runs on the opener's
// thread, unless the opener ends before.
class Opener {
 public:
  using Done =
      absl::AnyInvocable<void(absl::StatusOr<std::unique_ptr<Client>>)>;

  explicit Opener(ClientOptions options) : options_(std::move(options)) {}

  // Errors: as Client::Connect; kUnavailable if it could not begin within the
  // timeout.
  void Open(std::string token, Done done);

 private:
  ClientOptions options_;
  JobThread thread_{JobThread::Start::kAtOnce};  // last: it uses the rest
};

struct Account {
  Account(std::string token, std::unique_ptr<Client> client)
      : token(std::move(token)),
        client(std::move(client)),
        store(this->client.get()),
        database(&store) {}

  const std::string token;
  const std::unique_ptr<Client> client;
  ClientStore store;
  Database database;
  size_t users = 0;  // connections
};

class Accounts {
 public:
  // Besides the gateway's own. Each account has a connection to every server,
  // two threads and a buffer.
  static constexpr size_t kMaxTokens = 16;

  // Returns nullptr if there is none yet.
  Account* Find(const std::string& token) const;
  // An empty token stands for the gateway's own. Makes room by closing an
  // account that nobody uses. Errors: kResourceExhausted: all are in use.
  absl::StatusOr<Account*> Add(std::string token,
                               std::unique_ptr<Client> client);

  const std::vector<std::unique_ptr<Account>>& all() const { return all_; }
  // How often that has happened in this process. From any thread.
  static uint64_t refusals();

 private:
  std::vector<std::unique_ptr<Account>> all_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_ACCOUNTS_H_
