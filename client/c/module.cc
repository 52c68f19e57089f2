// The module of libwhale.so.0 (calls.h).
#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "client/c/calls.h"
#include "client/c/client.h"
#include "client/c/failure.h"
#include "client/c/options.h"
#include "client/c/request.h"
#include "client/c/result.h"
#include "common/status_macros.h"
#include "google/protobuf/generated_message_reflection.h"
#include "whale/client.h"

namespace whale::c {
namespace {

// The longest wait of one whale_poll().
constexpr int64_t kMostWaitUs = int64_t{3600} * 1000 * 1000;

bool IsAnswer(whale_status status) {
  return status == WHALE_OK || status == WHALE_NOT_FOUND ||
         status == WHALE_FAILED_PRECONDITION;
}

whale_status Connect(const char* const* options, whale_client** client,
                     Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const absl::StatusOr<Options> parsed = ParseOptions(options);
    if (!parsed.ok()) return Explain(parsed.status(), why);
    auto made = std::make_unique<whale_client>();
    absl::StatusOr<std::unique_ptr<Client>> connected =
        Client::Connect(*parsed);
    if (!connected.ok()) return Explain(connected.status(), why);
    made->timeout = parsed->timeout;
    made->Use(*std::move(connected), parsed->is_shared);
    *client = made.release();
    return WHALE_OK;
  });
}

void Close(whale_client* client) {
  if (HasInheritedClients()) return;
  client->is_closed = true;
  if (client->polls == 0) delete client;
}

// `Given` is whale_operation, whale_mutation or whale_batch. `on_success` gets
// the result.
template <typename Given, typename OnSuccess>
whale_status RunAny(whale_client* client, const Given* given,
                    whale_result** result, Message* why, OnSuccess on_success) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const absl::StatusOr<Request> request = Parse(given);
    if (!request.ok()) return Explain(request.status(), why);
    const auto finish = [&](Result* answer) {
      client->Run(*request, answer);
      if (answer->status != WHALE_OK) {
        Explain(answer->status, answer->message, why,
                answer->details().outcome);
      } else {
        on_success(*answer);
      }
      return answer->status;
    };
    if (result == nullptr) {
      Result unwanted(nullptr, nullptr);
      return finish(&unwanted);
    }
    auto kept = std::make_unique<Result>(nullptr, nullptr);
    const whale_status status = finish(kept.get());
    if (IsAnswer(status) || kept->details().write_count != 0) {
      *result = kept.release();
    }
    return status;
  });
}

whale_status Run(whale_client* client, const whale_operation* operation,
                 uint64_t* version, whale_result** result, Message* why) {
  return RunAny(client, operation, result, why, [&](const Result& answer) {
    if (version != nullptr) *version = answer.version;
  });
}

whale_status Write(whale_client* client, const whale_mutation* mutation,
                   int64_t* number, whale_result** result, Message* why) {
  return RunAny(client, mutation, result, why, [&](const Result& answer) {
    if (number != nullptr) *number = answer.details().number;
  });
}

whale_status Commit(whale_client* client, const whale_batch* batch,
                    whale_result** result, Message* why) {
  return RunAny(client, batch, result, why, [](const Result&) {});
}

void Free(whale_result* result) { delete static_cast<Result*>(result); }

const whale_details* DetailsOf(const whale_result* result) {
  return &static_cast<const Result*>(result)->details();
}

template <typename Given>
whale_status Start(whale_client* client, const Given* given, whale_done* done,
                   void* context, Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const absl::StatusOr<Request> request = Parse(given);
    if (!request.ok()) return Explain(request.status(), why);
    client->Start(*request, std::make_unique<Result>(done, context));
    return WHALE_OK;
  });
}

// `call` returns an absl::Status.
template <typename Call>
whale_status CallSdk(Message* why, Call call) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const absl::Status status = call();
    return status.ok() ? WHALE_OK : Explain(status, why);
  });
}

whale_status Register(whale_client* client, const void* data, size_t bytes,
                      int fd, uint64_t fd_offset, Message* why) {
  return CallSdk(why, [&] {
    return client->Call<absl::Status>([&](Client* sdk) {
      return sdk->Register(
          {.data = data, .bytes = bytes, .fd = fd, .fd_offset = fd_offset});
    });
  });
}

whale_status Unregister(whale_client* client, const void* data, Message* why) {
  return CallSdk(why, [&] {
    return client->Call<absl::Status>(
        [&](Client* sdk) { return sdk->Unregister(data); });
  });
}

whale_status ReadChangesWithin(whale_client* client, uint32_t shard,
                               uint64_t from, uint32_t flags, uint32_t wait_ms,
                               int64_t timeout_ms, whale_changes** changes,
                               Message* why) {
  return CallSdk(why, [&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(ChangesOptions options,
                           ParseChanges(shard, from, flags));
    options.wait = absl::Milliseconds(wait_ms);
    options.timeout = ParseTimeout(timeout_ms);
    WHALE_ASSIGN_OR_RETURN(
        ChangesResult read,
        client->Await<absl::StatusOr<ChangesResult>>(
            [&](Client* sdk) { return sdk->ReadChanges(options); },
            [&](Client* sdk, auto done) {
              sdk->ReadChangesAsync(options, done);
            }));
    *changes = new Changes(std::move(read));
    return absl::OkStatus();
  });
}

whale_status ReadChanges(whale_client* client, uint32_t shard, uint64_t from,
                         uint32_t flags, uint32_t wait_ms,
                         whale_changes** changes, Message* why) {
  return ReadChangesWithin(client, shard, from, flags, wait_ms,
                           /*timeout_ms=*/0, changes, why);
}

void FreeChanges(whale_changes* changes) {
  delete static_cast<Changes*>(changes);
}

whale_status Shutdown(whale_client* client, Message* why) {
  return CallSdk(why, [&] {
    if (client->sharing == nullptr) {
      return absl::InvalidArgumentError(
          "only a shared client can be shut down; use whale_close()");
    }
    client->sharing->Close();
    return absl::OkStatus();
  });
}

void Cancel(whale_client* client, const void* context) {
  Message ignored;
  CallSdk(&ignored, [&] {
    const auto cancel = [client, context] { client->Cancel(context); };
    // A call would send the operations that the program cancels next.
    if (client->sharing != nullptr &&
        client->sharing->combiner().PostIfIdle(cancel)) {
      return absl::OkStatus();
    }
    return client->Call<absl::Status>([&](Client*) {
      cancel();
      return absl::OkStatus();
    });
  });
}

// Returns null if the client is not shared, or memory has run out.
std::shared_ptr<Lane> LaneOf(const whale_client* client) {
  std::shared_ptr<Lane> lane;
  Message ignored;
  Guarded(&ignored, [&] {
    if (client->lanes.has_value()) lane = client->lanes->OfThisThread();
    return WHALE_OK;
  });
  return lane;
}

const whale_cluster_info* Cluster(whale_client* client) {
  const std::shared_ptr<Lane> lane = LaneOf(client);
  whale_cluster_info* const out =
      lane != nullptr ? &lane->cluster : &client->cluster;
  const auto info = client->Call<absl::StatusOr<ClusterInfo>>(
      [](Client* sdk) { return sdk->cluster(); });
  if (!info.ok()) return nullptr;
  *out = {.version = info->version,
          .evicts = info->evicts,
          .disks_may_lag = info->disks_may_lag,
          .loss_mark = info->loss_mark,
          .shards = info->shards,
          .has_batches = info->has_batches,
          .key_tags = info->key_tags};
  return out;
}

absl::Duration WaitOf(int64_t wait_us) {
  return absl::Microseconds(std::clamp<int64_t>(wait_us, 0, kMostWaitUs));
}

// `function` returns a number, which is 0 after an exception.
template <typename Function>
size_t CountOf(Function function) {
  size_t count = 0;
  Message ignored;
  Guarded(&ignored, [&] {
    count = function();
    return WHALE_OK;
  });
  return count;
}

size_t PollOnce(whale_client* client, int64_t wait_us) {
  return CountOf([&] {
    return wait_us > 0 ? client->sdk->Poll(WaitOf(wait_us))
                       : client->sdk->Poll();
  });
}

// Ends a poll. Returns false if a callback has closed the client.
bool EndPoll(whale_client* client) {
  const bool is_closed = client->is_closed;
  if (--client->polls == 0 && is_closed) delete client;
  return !is_closed;
}

size_t Poll(whale_client* client, int64_t wait_us) {
  if (HasInheritedClients()) return 0;
  if (client->lanes.has_value()) {
    return CountOf(
        [&] { return client->lanes->OfThisThread()->Poll(WaitOf(wait_us)); });
  }
  ++client->polls;
  const size_t count = PollOnce(client, wait_us);
  EndPoll(client);
  return count;
}

size_t Take(whale_client* client, int64_t wait_us, const whale_result** results,
            size_t most) {
  if (HasInheritedClients()) return 0;
  if (client->lanes.has_value()) {
    return CountOf([&] {
      const std::shared_ptr<Lane> lane = client->lanes->OfThisThread();
      lane->Poll(WaitOf(lane->results.finished.empty() ? wait_us : 0));
      return lane->is_orphan() ? 0 : lane->results.Take(results, most);
    });
  }
  ++client->polls;
  PollOnce(client, client->results.finished.empty() ? wait_us : 0);
  const size_t count =
      CountOf([&] { return client->results.Take(results, most); });
  return EndPoll(client) ? count : 0;
}

size_t InFlight(const whale_client* client) {
  if (HasInheritedClients()) return 0;
  if (client->lanes.has_value()) {
    return CountOf([&] { return client->lanes->OfThisThread()->in_flight(); });
  }
  return client->sdk->in_flight() + client->results.finished.size();
}

void Wake(whale_client* client) {
  if (client->sdk != nullptr) client->sdk->Wake();
}

void WakeAll(whale_client* client) {
  if (!client->lanes.has_value()) return Wake(client);
  Message ignored;
  CallSdk(&ignored, [&] {
    client->lanes->WakeAll();
    return absl::OkStatus();
  });
}

int Descriptor(const whale_client* client) {
  return client->sdk != nullptr ? client->sdk->descriptor() : -1;
}

int64_t PrepareWait(whale_client* client) {
  if (HasInheritedClients()) return kMostWaitUs;
  if (client->sdk == nullptr || !client->results.finished.empty()) return 0;
  int64_t most_us = 0;
  Message ignored;
  Guarded(&ignored, [&] {
    const absl::Duration most =
        absl::Ceil(client->sdk->PrepareWait(), absl::Microseconds(1));
    most_us = std::min(absl::ToInt64Microseconds(most), kMostWaitUs);
    return WHALE_OK;
  });
  return most_us;
}

constexpr Calls kCalls = {.run = Run,
                          .start = Start<whale_operation>,
                          .connect = Connect,
                          .close = Close,
                          .free = Free,
                          .poll = Poll,
                          .take = Take,
                          .in_flight = InFlight,
                          .wake = Wake,
                          .descriptor = Descriptor,
                          .prepare_wait = PrepareWait,
                          .volumes = &kVolumeCalls,
                          .write = Write,
                          .start_write = Start<whale_mutation>,
                          .details_of = DetailsOf,
                          .register_memory = Register,
                          .unregister = Unregister,
                          .read_changes = ReadChanges,
                          .free_changes = FreeChanges,
                          .cluster = Cluster,
                          .commit = Commit,
                          .start_commit = Start<whale_batch>,
                          .transactions = &kTransactionCalls,
                          .watches = &kWatchCalls,
                          .shutdown = Shutdown,
                          .cancel = Cancel,
                          .locks = &kLockCalls,
                          .wake_all = WakeAll,
                          .read_changes_within = ReadChangesWithin};

}  // namespace
}  // namespace whale::c

// Each message type adds itself to a registry by this constructor. It ends the
// process if the name is taken, as in a program that also has the C++ SDK. In
// this module, the constructor does nothing: only reflection needs the
// registry.
google::protobuf::internal::AddDescriptorsRunner::AddDescriptorsRunner(
    const DescriptorTable*) {}

extern "C" const whale::c::Calls* whale_module_calls(
    const char* library_version) {
  // Earlier libraries pass shorter structs, and later ones may have longer
  // tables.
  const bool is_served = strverscmp(library_version, "0.21.0") >= 0 &&
                         strverscmp(library_version, WHALE_VERSION) <= 0;
  return is_served ? &whale::c::kCalls : nullptr;
}
