#include "client/c/client.h"

#include <pthread.h>

#include <atomic>
#include <string>
#include <utility>

namespace whale::c {
namespace {

std::atomic<int> open_clients = 0;
std::atomic<bool> has_inherited_clients = false;

void AfterFork() {
  if (open_clients > 0) has_inherited_clients = true;
}

// The callback for any answer of the SDK.
struct Finish {
  template <typename Answer>
  void operator()(Answer answer) {
    result->Set(std::move(answer));
    if (client->is_closed) return;
    if (result->done == nullptr) {
      client->finished.push_back(std::move(result));
    } else {
      result->done(result->context, result.get());
    }
  }
  whale_client* client;
  std::unique_ptr<Result> result;
};

ListOptions ListOptionsOf(const Request& request) {
  return {.prefix = std::string(request.key),
          .cursor = std::string(request.value),
          .most_keys = request.most_keys,
          .mode = request.list_mode,
          .with_reserved = request.with_reserved};
}

ScanOptions ScanOptionsOf(const Request& request) {
  return {.start = std::string(request.value),
          .end = std::string(request.end),
          .prefix = std::string(request.key),
          .limit = request.most_keys,
          .keys_only = request.keys_only,
          .with_reserved = request.with_reserved,
          .if_sorted = request.if_sorted};
}

}  // namespace

bool HasInheritedClients() {
  return has_inherited_clients.load(std::memory_order_relaxed);
}

OpenClient::OpenClient() {
  static const int once = pthread_atfork(nullptr, nullptr, AfterFork);
  static_cast<void>(once);
  ++open_clients;
}

OpenClient::~OpenClient() { --open_clients; }

}  // namespace whale::c

whale_client::~whale_client() {
  sdk = nullptr;  // drops callbacks, which use the other members
}

absl::Duration whale_client::TimeoutOf(const whale::c::Request& request) const {
  return request.timeout == absl::ZeroDuration() ? timeout : request.timeout;
}

void whale_client::Run(const whale::c::Request& request,
                       whale::c::Result* result) {
  switch (request.type) {
    case WHALE_GET:
      return result->Set(sdk->Get(request.key, request.read));
    case WHALE_OBSERVE:
      return result->Set(sdk->Observe(request.key, request.read));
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
      return result->Set(sdk->WaitReplicated(TimeoutOf(request)));
    default:  // Parse refuses types that it does not know
      return result->Set(sdk->Write(request.mutation()));
  }
}

void whale_client::Start(const whale::c::Request& request,
                         std::unique_ptr<whale::c::Result> result) {
  whale::c::Finish finish{this, std::move(result)};
  switch (request.type) {
    case WHALE_GET:
      return sdk->GetAsync(request.key, request.read, std::move(finish));
    case WHALE_OBSERVE:
      return sdk->ObserveAsync(request.key, request.read, std::move(finish));
    case whale::c::kCommitType:
      return sdk->CommitAsync(request.batch, std::move(finish));
    case WHALE_COUNT_KEYS:
      finish.result->CountListedKeys();
      [[fallthrough]];
    case WHALE_LIST_KEYS:
      return sdk->ListKeysAsync(whale::c::ListOptionsOf(request),
                                std::move(finish));
    case WHALE_SCAN:
      if (request.keys_only) finish.result->OmitValues();
      return sdk->ScanAsync(whale::c::ScanOptionsOf(request),
                            std::move(finish));
    case WHALE_WAIT_REPLICATED:
      return sdk->WaitReplicatedAsync(TimeoutOf(request), std::move(finish));
    default:
      return sdk->WriteAsync(request.mutation(), std::move(finish));
  }
}
