#include "client/c/client.h"

#include <memory>
#include <string>
#include <utility>

#include "client/c/many_gets.h"
#include "client/c/many_writes.h"
#include "client/sdk/internals.h"
#include "client/sdk/observe_many.h"
#include "client/sdk/observe_snapshot.h"
#include "client/sdk/sdk_impl.h"
#include "common/clock.h"

namespace whale::c {
namespace {

// The callback for any answer of the SDK.
struct Finish {
  template <typename Answer>
  void operator()(Answer answer) {
    result->Set(std::move(answer));
    if (!client->is_closed) client->results.Deliver(std::move(result));
  }
  whale_client* client;
  std::unique_ptr<Result> result;
};

// The same for a blocking call of a shared client.
template <typename Done>
struct FinishWaiting {
  template <typename Answer>
  void operator()(Answer answer) {
    result->Set(std::move(answer));
    done(absl::OkStatus());
  }
  Result* result;
  Done done;
};

// A request with copies of its bytes, for a task that runs after the call.
class OwnedRequest {
 public:
  explicit OwnedRequest(const Request& request) : request_(request) {
    Keep(&request_.key, &key_);
    Keep(&request_.value, &value_);
    Keep(&request_.end, &end_);
    if (request_.write.if_value) Keep(&*request_.write.if_value, &if_value_);
  }
  OwnedRequest(const OwnedRequest&) = delete;
  OwnedRequest& operator=(const OwnedRequest&) = delete;

  const Request& request() const { return request_; }

 private:
  static void Keep(std::string_view* view, std::string* copy) {
    *view = copy->assign(*view);
  }

  Request request_;
  std::string key_, value_, end_, if_value_;
};

absl::Duration TimeoutOf(const Request& request, absl::Duration usual) {
  return request.read.timeout.value_or(usual);
}

ListOptions ListOptionsOf(const Request& request) {
  return {.prefix = std::string(request.key),
          .cursor = std::string(request.value),
          .most_keys = request.most_keys,
          .mode = request.list_mode,
          .with_reserved = request.with_reserved,
          .timeout = request.read.timeout};
}

ScanOptions ScanOptionsOf(const Request& request) {
  return {.start = std::string(request.value),
          .end = std::string(request.end),
          .prefix = std::string(request.key),
          .limit = request.most_keys,
          .keys_only = request.keys_only,
          .with_reserved = request.with_reserved,
          .if_sorted = request.if_sorted,
          .timeout = request.read.timeout};
}

// The client sees one call, so whale_poll() and whale_in_flight() count one.
template <typename AnyFinish>
void StartManyGets(Client* sdk, const Request& request,
                   const client::Caller& caller, AnyFinish finish) {
  auto owned = std::make_unique<ManyGets>(sdk, request, caller);
  ManyGets* const gets = owned.get();
  gets->Start(ClientInternals::ImplOf(*sdk).Later(
      [owned = std::move(owned),
       finish = std::move(finish)](const client::OperationResult&) mutable {
        finish(std::move(owned));
      }));
}

std::unique_ptr<ManyGets> RunManyGets(Client* sdk, const Request& request) {
  auto gets = std::make_unique<ManyGets>(sdk, request, client::Caller{});
  ClientInternals::ImplOf(*sdk).Await(
      [&](client::Core::Done done) { gets->Start(std::move(done)); });
  return gets;
}

// The callback runs inside whale_poll(), as that of a single operation.
template <typename AnyFinish>
void StartManyWrites(whale_client* client,
                     const std::shared_ptr<ManyWrites>& writes,
                     const client::Caller& caller, AnyFinish finish) {
  const auto entry = client->bulk_writes.emplace(caller.name, &writes->bulk());
  writes->Start(client->driven, caller,
                ClientInternals::ImplOf(*client->driven)
                    .Later([client, entry, writes, finish = std::move(finish)](
                               const client::OperationResult&) mutable {
                      client->bulk_writes.erase(entry);
                      finish(writes);
                    }));
}

// The result tells each key's outcome, also if the client is closed meanwhile.
void RunManyWrites(whale_client* client,
                   const std::shared_ptr<ManyWrites>& writes, Result* result) {
  const auto waited = client->Await<absl::Status>(
      [&](Client* sdk) {
        ClientInternals::ImplOf(*sdk).Await([&](client::Done done) {
          writes->Start(sdk, client::Caller{}, std::move(done));
        });
        return absl::OkStatus();
      },
      [&](Client*, auto done) {
        StartManyWrites(client, writes, client::Caller{},
                        [done](const auto&) { done(absl::OkStatus()); });
      });
  if (!waited.ok()) writes->bulk().Abandon(waited);
  result->Set(writes);
}

client::Operation EditOf(const Request& request) {
  return {.type = client::OperationType::kEdit,
          .key = request.key,
          .value = request.value,
          .if_present = true};
}

absl::StatusOr<WriteResult> ResultOfEdit(
    const client::OperationResult& edited) {
  if (!edited.status.ok()) return edited.status;
  return WriteResult{edited.version, static_cast<int>(edited.copies)};
}

template <typename AnyFinish>
void StartOn(Client* sdk, const Request& request, absl::Duration timeout,
             AnyFinish finish, const client::Caller& caller = {}) {
  switch (request.type) {
    case WHALE_GET:
      return sdk->GetAsync(request.key, request.read, std::move(finish));
    case WHALE_GET_MANY:
      return StartManyGets(sdk, request, caller, std::move(finish));
    case WHALE_HEAD:
      return sdk->HeadAsync(request.key, request.read, std::move(finish));
    case WHALE_OBSERVE:
      return sdk->ObserveAsync(request.key, request.read, std::move(finish));
    case WHALE_OBSERVE_MANY:
      return client::ObserveManyAsync(sdk, request.keys(), request.read,
                                      std::move(finish));
    case kSnapshotType:
      return client::ObserveSnapshotAsync(sdk, request.keys(), request.read,
                                          std::move(finish));
    case kEditType:
      return ClientInternals::Submit(
          *sdk, EditOf(request),
          [finish = std::move(finish)](
              const client::OperationResult& edited) mutable {
            finish(ResultOfEdit(edited));
          },
          request.write.timeout);
    case kCommitType:
      return sdk->CommitAsync(request.batch, std::move(finish));
    case WHALE_COUNT_KEYS:
      finish.result->CountListedKeys();
      [[fallthrough]];
    case WHALE_LIST_KEYS:
      return sdk->ListKeysAsync(ListOptionsOf(request), std::move(finish));
    case WHALE_SCAN:
      if (request.keys_only) finish.result->OmitValues();
      return sdk->ScanAsync(ScanOptionsOf(request), std::move(finish));
    case WHALE_WAIT_REPLICATED:
      return sdk->WaitReplicatedAsync(TimeoutOf(request, timeout),
                                      std::move(finish));
    default:
      return sdk->WriteAsync(request.mutation(), std::move(finish));
  }
}

// The same for an operation that whale_cancel() can end.
template <typename AnyFinish>
void StartNamed(whale_client* client, const Request& request, AnyFinish finish,
                int64_t waited_ns = 0) {
  const client::Caller caller{finish.result->context, waited_ns};
  if (request.writes != nullptr) {
    StartManyWrites(client, request.writes, caller, std::move(finish));
    return;
  }
  ClientInternals::CoreOf(*client->driven).OnBehalfOf(caller, [&] {
    StartOn(client->driven, request, client->timeout, std::move(finish),
            caller);
  });
}

}  // namespace
}  // namespace whale::c

whale_client::~whale_client() {
  // These drop callbacks, which use the other members.
  sdk = nullptr;
  sharing = nullptr;
}

void whale_client::Use(std::unique_ptr<whale::Client> connected,
                       bool is_shared) {
  driven = connected.get();
  if (!is_shared) {
    sdk = std::move(connected);
    return;
  }
  sharing = std::make_unique<whale::client::Sharing>(std::move(connected));
  lanes.emplace(&sharing->combiner());
  open.reset();  // it counts until it is shut down
}

void whale_client::Run(const whale::c::Request& request,
                       whale::c::Result* result) {
  if (request.writes != nullptr) {
    whale::c::RunManyWrites(this, request.writes, result);
    return;
  }
  if (sharing != nullptr) {
    const auto waited = sharing->Await<absl::Status>([&](whale::Client* client,
                                                         auto done) {
      whale::c::StartOn(client, request, timeout,
                        whale::c::FinishWaiting<decltype(done)>{result, done});
    });
    if (!waited.ok()) result->Set(waited);
    return;
  }
  switch (request.type) {
    case WHALE_GET:
      return result->Set(sdk->Get(request.key, request.read));
    case WHALE_GET_MANY:
      return result->Set(whale::c::RunManyGets(sdk.get(), request));
    case WHALE_HEAD:
      return result->Set(sdk->Head(request.key, request.read));
    case WHALE_OBSERVE:
      return result->Set(sdk->Observe(request.key, request.read));
    case WHALE_OBSERVE_MANY:
      return result->Set(
          whale::client::ObserveMany(sdk.get(), request.keys(), request.read));
    case whale::c::kSnapshotType:
      return result->Set(whale::client::ObserveSnapshot(
          sdk.get(), request.keys(), request.read));
    case whale::c::kEditType:
      return result->Set(
          whale::c::ResultOfEdit(whale::ClientInternals::ImplOf(*sdk).Run(
              whale::c::EditOf(request), request.write.timeout)));
    case whale::c::kCommitType:
      return result->Set(sdk->Commit(request.batch));
    case WHALE_COUNT_KEYS:
      result->CountListedKeys();
      [[fallthrough]];
    case WHALE_LIST_KEYS:
      return result->Set(sdk->ListKeys(whale::c::ListOptionsOf(request)));
    case WHALE_SCAN:
      if (request.keys_only) result->OmitValues();
      return result->Set(sdk->Scan(whale::c::ScanOptionsOf(request)));
    case WHALE_WAIT_REPLICATED:
      return result->Set(
          sdk->WaitReplicated(whale::c::TimeoutOf(request, timeout)));
    default:  // Parse refuses types that it does not know
      return result->Set(sdk->Write(request.mutation()));
  }
}

void whale_client::Start(const whale::c::Request& request,
                         std::unique_ptr<whale::c::Result> result) {
  if (request.writes != nullptr) request.writes->CopyBytes();
  if (sharing == nullptr) {
    whale::c::StartNamed(this, request,
                         whale::c::Finish{this, std::move(result)});
    return;
  }
  whale::c::Lane::Finish finish =
      lanes->OfThisThread()->Expect(std::move(result));
  if (!request.pieces.empty()) {
    // Only the client knows which pieces to copy. A failure is in the result.
    const auto start = [&](whale::Client*) {
      whale::c::StartNamed(this, request, std::move(finish));
      return absl::OkStatus();
    };
    sharing->Call<absl::Status>(start).IgnoreError();
    return;
  }
  sharing->combiner().Post(
      [this, owned = std::make_unique<whale::c::OwnedRequest>(request),
       called_ns = whale::BootClock().NowNs(),
       finish = std::move(finish)]() mutable {
        whale::c::StartNamed(this, owned->request(), std::move(finish),
                             whale::BootClock().NowNs() - called_ns);
      });
}

void whale_client::Cancel(const void* context) {
  if (context == nullptr) return;
  const auto [first, end] = bulk_writes.equal_range(context);
  for (auto entry = first; entry != end; ++entry) entry->second->Cancel();
  whale::ClientInternals::CoreOf(*driven).Cancel(context);
}

void whale_client::Start(
    absl::AnyInvocable<void(whale::Client::WaitDone)> start,
    std::unique_ptr<whale::c::Result> result) {
  if (sharing == nullptr) {
    start(whale::c::Finish{this, std::move(result)});
    return;
  }
  sharing->combiner().Post(
      [start = std::move(start),
       finish = lanes->OfThisThread()->Expect(std::move(result))]() mutable {
        start(std::move(finish));
      });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the task owns the result
