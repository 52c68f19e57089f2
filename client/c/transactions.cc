// The functions whale_transaction_* of whale/whale.h, on whale::Transaction.
#include <memory>
#include <new>
#include <numeric>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "client/c/calls.h"
#include "client/c/client.h"
#include "client/c/failure.h"
#include "client/c/request.h"
#include "client/c/result.h"
#include "client/sdk/transact_loop.h"
#include "whale/transact.h"
#include "whale/transaction.h"

struct whale_transaction {
  explicit whale_transaction(whale_client* owner)
      : client(owner), sdk(owner->driven) {}

  whale_client* client;
  whale::Transaction sdk;
};

namespace whale::c {
namespace {

// Gives the reply of the SDK to the program, as whale_run() does.
template <typename Reply>
whale_status Deliver(Reply reply, whale_result** result, Message* why) {
  auto made = std::make_unique<Result>(nullptr, nullptr);
  made->Set(std::move(reply));
  const whale_status status = made->status;
  if (status != WHALE_OK) {
    Explain(status, made->message, why, made->details().outcome);
  }
  if (result != nullptr && (status == WHALE_OK || status == WHALE_NOT_FOUND ||
                            status == WHALE_FAILED_PRECONDITION)) {
    *result = made.release();
  }
  return status;
}

bool SameGroup(whale_client* client, const char* a, size_t a_bytes,
               const char* b, size_t b_bytes) {
  return client
      ->Call<absl::StatusOr<bool>>([&](Client* sdk) {
        return sdk->SameGroup({a, a_bytes}, {b, b_bytes});
      })
      .value_or(false);
}

whale_transaction* Begin(whale_client* client) {
  return new (std::nothrow) whale_transaction(client);
}

whale_status GetInTransaction(whale_transaction* transaction, const void* key,
                              size_t key_bytes, whale_result** result,
                              Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const whale_operation get = {.size = sizeof(get),
                                 .type = WHALE_GET,
                                 .key = key,
                                 .key_bytes = key_bytes};
    const absl::StatusOr<Request> request = Parse(&get);
    if (!request.ok()) return Explain(request.status(), why);
    Transaction& sdk = transaction->sdk;
    return Deliver(
        transaction->client->Await<absl::StatusOr<ReadResult>>(
            [&](Client*) { return sdk.Get(request->key); },
            [&](Client*, auto done) { sdk.GetAsync(request->key, done); }),
        result, why);
  });
}

Transaction::Reads MultiGetOf(whale_transaction* transaction,
                              const std::vector<std::string_view>& keys) {
  Transaction& sdk = transaction->sdk;
  return transaction->client->Await<Transaction::Reads>(
      [&](Client*) { return sdk.MultiGet(keys); },
      [&](Client*, auto done) { sdk.MultiGetAsync(keys, done); });
}

whale_status GetManyInTransaction(whale_transaction* transaction,
                                  const void* keys, const uint32_t* key_lengths,
                                  size_t key_count, whale_result** result,
                                  Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const whale_operation gets = {
        .size = sizeof(gets),
        .type = WHALE_OBSERVE_MANY,
        .key = keys,
        .key_bytes =
            std::accumulate(key_lengths, key_lengths + key_count, size_t{0}),
        .key_lengths = key_lengths,
        .key_count = key_count};
    const absl::StatusOr<Request> request = Parse(&gets);
    if (!request.ok()) return Explain(request.status(), why);
    return Deliver(MultiGetOf(transaction, request->keys()), result, why);
  });
}

whale_status WriteInTransaction(whale_transaction* transaction,
                                const whale_mutation* mutation, Message* why) {
  return Guarded(why, [&] {
    const absl::StatusOr<Request> request = ParseMember(mutation);
    if (!request.ok()) return Explain(request.status(), why);
    if (request->type == WHALE_PUT) {
      transaction->sdk.Put(request->key, request->value, request->write);
    } else {
      transaction->sdk.Delete(request->key);
    }
    return WHALE_OK;
  });
}

absl::StatusOr<BatchResult> CommitOf(whale_transaction* transaction,
                                     Durability durability) {
  Transaction& sdk = transaction->sdk;
  return transaction->client->Await<absl::StatusOr<BatchResult>>(
      [&](Client*) { return sdk.Commit(durability); },
      [&](Client*, auto done) { sdk.CommitAsync(durability, done); });
}

whale_status CommitTransaction(whale_transaction* transaction, uint32_t flags,
                               whale_result** result, Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const absl::StatusOr<Durability> durability = ParseDurability(flags);
    if (!durability.ok()) return Explain(durability.status(), why);
    return Deliver(CommitOf(transaction, *durability), result, why);
  });
}

whale_status TransactInC(whale_client* client,
                         whale_transact_function* function, void* context,
                         uint32_t max_attempts, uint32_t flags, Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const absl::StatusOr<Durability> durability = ParseDurability(flags);
    if (!durability.ok()) return Explain(durability.status(), why);
    std::optional<whale_transaction> current;
    whale_status filled = WHALE_OK;
    const absl::Status status =
        client::RunAttempts(
            {.begin = [&]() -> Transaction& {
               return current.emplace(client).sdk;
             },
             .get =
                 [&](const auto& keys) { return MultiGetOf(&*current, keys); },
             .fill =
                 [&] {
                   filled = function(context, &*current);
                   return absl::Status(static_cast<absl::StatusCode>(filled),
                                       "");
                 },
             .commit =
                 [&](Durability level) { return CommitOf(&*current, level); }},
            max_attempts != 0 ? max_attempts : TransactOptions().max_attempts,
            *durability)
            .status();
    // The function's own error keeps its message.
    if (filled != WHALE_OK && !FailedCondition(status)) return filled;
    return status.ok() ? WHALE_OK : Explain(status, why);
  });
}

void SetTimeout(whale_transaction* transaction, int64_t timeout_ms) {
  transaction->sdk.set_timeout(ParseTimeout(timeout_ms));
}

void FreeTransaction(whale_transaction* transaction) { delete transaction; }

}  // namespace

constinit const TransactionCalls kTransactionCalls = {
    .same_group = SameGroup,
    .begin = Begin,
    .get = GetInTransaction,
    .write = WriteInTransaction,
    .commit = CommitTransaction,
    .free = FreeTransaction,
    .transact = TransactInC,
    .set_timeout = SetTimeout,
    .get_many = GetManyInTransaction};

}  // namespace whale::c
