// libwhale.so.0: loads the module and passes calls on to it (calls.h). Uses
// nothing that needs another library than libc.
#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <climits>
#include <cstdio>
#include <cstring>

#include "client/c/calls.h"
#include "client/c/loader.h"
#include "client/shared/no_cancel.h"

namespace {

using whale::c::Calls;

constinit thread_local whale::c::Message last_message = {};
constinit std::atomic<const Calls*> calls = nullptr;

template <typename... Arguments>
whale_status Fail(whale_status status, const char* format,
                  Arguments... arguments) {
  std::snprintf(last_message.text, sizeof(last_message.text), format,
                arguments...);
  last_message.outcome = WHALE_OUTCOME_NOT_APPLIED;
  return status;
}

whale_status NoClient() {
  return Fail(WHALE_INVALID_ARGUMENT, "%s",
              "the client is NULL; whale_connect() makes one");
}

// Two threads may load at the same time, and get the same module.
whale_status Load() {
  if (calls.load(std::memory_order_acquire) != nullptr) return WHALE_OK;
  const Calls* found = nullptr;
  const whale_status status = whale::c::LoadModule(&found, &last_message);
  if (status == WHALE_OK) calls.store(found, std::memory_order_release);
  return status;
}

// Calls through it are not ended by pthread_cancel.
template <typename Table>
struct Uncanceled {
  const Table* operator->() const { return table; }

  const Table* table;
  whale::client::NoCancel no_cancel = {};
};

// A client exists, so the module is loaded.
Uncanceled<Calls> Module() { return {calls.load(std::memory_order_relaxed)}; }

// For calls that wait. Their start is a cancellation point.
Uncanceled<Calls> Waiting() {
  pthread_testcancel();
  return Module();
}

Uncanceled<whale::c::VolumeCalls> Volumes() {
  return {calls.load(std::memory_order_relaxed)->volumes};
}

whale_status IsNull(const char* what) {
  return Fail(WHALE_INVALID_ARGUMENT, "`%s` is NULL, which it must not be",
              what);
}

using whale::client::LockCall;

whale_status RunOnLock(whale_lock* lock, LockCall call, int64_t wait_ms) {
  if (lock == nullptr) return IsNull("lock");
  return Waiting()->locks->run(lock, call, wait_ms, &last_message);
}

whale_status StartOnLock(whale_lock* lock, LockCall call, int64_t wait_ms,
                         whale_done* done, void* context) {
  if (lock == nullptr) return IsNull("lock");
  return Module()->locks->start(lock, call, wait_ms, done, context,
                                &last_message);
}

whale_status LoadFor(const char* name) {
  return name == nullptr ? IsNull("name") : Load();
}

}  // namespace

whale_status whale_connect(const char* const* options, whale_client** client) {
  if (client == nullptr) {
    return Fail(WHALE_INVALID_ARGUMENT, "%s",
                "`client` is NULL; it must say where to store the client");
  }
  *client = nullptr;
  const whale_status loaded = Load();
  if (loaded != WHALE_OK) return loaded;
  return Waiting()->connect(options, client, &last_message);
}

void whale_close(whale_client* client) {
  if (client != nullptr) Module()->close(client);
}

whale_status whale_shutdown(whale_client* client) {
  if (client == nullptr) return NoClient();
  return Module()->shutdown(client, &last_message);
}

const char* whale_message(void) { return last_message.text; }

whale_write_outcome whale_failure_outcome(void) { return last_message.outcome; }

const char* whale_version(void) { return WHALE_VERSION; }

whale_status whale_run(whale_client* client, const whale_operation* operation,
                       whale_result** result) {
  if (result != nullptr) *result = nullptr;
  if (client == nullptr) return NoClient();
  return Waiting()->run(client, operation, nullptr, result, &last_message);
}

void whale_free(whale_result* result) {
  if (result != nullptr) Module()->free(result);
}

whale_status whale_put(whale_client* client, const void* key, size_t key_bytes,
                       const void* value, size_t value_bytes,
                       uint64_t* version) {
  if (client == nullptr) return NoClient();
  const whale_operation put = {.size = sizeof(put),
                               .type = WHALE_PUT,
                               .key = key,
                               .key_bytes = key_bytes,
                               .value = value,
                               .value_bytes = value_bytes};
  return Waiting()->run(client, &put, version, nullptr, &last_message);
}

whale_status whale_get(whale_client* client, const void* key, size_t key_bytes,
                       whale_result** result) {
  const whale_operation get = {.size = sizeof(get),
                               .type = WHALE_GET,
                               .key = key,
                               .key_bytes = key_bytes};
  return whale_run(client, &get, result);
}

whale_status whale_delete(whale_client* client, const void* key,
                          size_t key_bytes) {
  const whale_operation remove = {.size = sizeof(remove),
                                  .type = WHALE_DELETE,
                                  .key = key,
                                  .key_bytes = key_bytes};
  return whale_run(client, &remove, nullptr);
}

const whale_details* whale_details_of(const whale_result* result) {
  return result != nullptr ? Module()->details_of(result) : nullptr;
}

whale_status whale_write(whale_client* client, const whale_mutation* mutation,
                         whale_result** result) {
  if (result != nullptr) *result = nullptr;
  if (client == nullptr) return NoClient();
  return Waiting()->write(client, mutation, nullptr, result, &last_message);
}

whale_status whale_increment(whale_client* client, const void* key,
                             size_t key_bytes, int64_t amount,
                             int64_t* number) {
  if (client == nullptr) return NoClient();
  const whale_mutation increment = {.size = sizeof(increment),
                                    .type = WHALE_INCREMENT,
                                    .key = key,
                                    .key_bytes = key_bytes,
                                    .amount = amount};
  return Waiting()->write(client, &increment, number, nullptr, &last_message);
}

whale_status whale_append(whale_client* client, const void* key,
                          size_t key_bytes, const void* suffix,
                          size_t suffix_bytes, int64_t* length) {
  if (client == nullptr) return NoClient();
  const whale_mutation append = {.size = sizeof(append),
                                 .type = WHALE_APPEND,
                                 .key = key,
                                 .key_bytes = key_bytes,
                                 .value = suffix,
                                 .value_bytes = suffix_bytes};
  return Waiting()->write(client, &append, length, nullptr, &last_message);
}

whale_status whale_register(whale_client* client, const void* data,
                            size_t bytes, int fd, uint64_t fd_offset) {
  if (client == nullptr) return NoClient();
  return Module()->register_memory(client, data, bytes, fd, fd_offset,
                                   &last_message);
}

whale_status whale_unregister(whale_client* client, const void* data) {
  if (client == nullptr) return NoClient();
  return Module()->unregister(client, data, &last_message);
}

whale_status whale_read_changes(whale_client* client, uint32_t shard,
                                uint64_t from, uint32_t flags,
                                whale_changes** changes) {
  return whale_wait_changes(client, shard, from, flags, /*wait_ms=*/0, changes);
}

whale_status whale_wait_changes(whale_client* client, uint32_t shard,
                                uint64_t from, uint32_t flags, uint32_t wait_ms,
                                whale_changes** changes) {
  return whale_wait_changes_within(client, shard, from, flags, wait_ms,
                                   /*timeout_ms=*/0, changes);
}

whale_status whale_wait_changes_within(whale_client* client, uint32_t shard,
                                       uint64_t from, uint32_t flags,
                                       uint32_t wait_ms, int64_t timeout_ms,
                                       whale_changes** changes) {
  if (changes == nullptr) return IsNull("changes");
  *changes = nullptr;
  if (client == nullptr) return NoClient();
  return Waiting()->read_changes_within(client, shard, from, flags, wait_ms,
                                        timeout_ms, changes, &last_message);
}

whale_status whale_watch_open(whale_client* client, const void* prefix,
                              size_t prefix_bytes, uint32_t flags,
                              whale_watch** watch) {
  return whale_watch_resume(client, prefix, prefix_bytes, flags, nullptr,
                            watch);
}

whale_status whale_watch_resume(whale_client* client, const void* prefix,
                                size_t prefix_bytes, uint32_t flags,
                                const char* position, whale_watch** watch) {
  if (watch == nullptr) return IsNull("watch");
  *watch = nullptr;
  if (client == nullptr) return NoClient();
  return Module()->watches->open(client, prefix, prefix_bytes, flags, position,
                                 watch, &last_message);
}

whale_status whale_watch_position(whale_watch* watch, size_t unhandled,
                                  const char** position) {
  if (position == nullptr) return IsNull("position");
  *position = nullptr;
  if (watch == nullptr) return IsNull("watch");
  return Module()->watches->position(watch, unhandled, position, &last_message);
}

whale_status whale_watch_next(whale_watch* watch, uint32_t wait_ms,
                              whale_changes** changes) {
  if (changes == nullptr) return IsNull("changes");
  *changes = nullptr;
  if (watch == nullptr) return IsNull("watch");
  // In slices, so that a long wait can be canceled.
  while (true) {
    const uint32_t slice_ms = std::min(wait_ms, 1000U);
    const whale_status status =
        Waiting()->watches->next(watch, slice_ms, changes, &last_message);
    wait_ms -= slice_ms;
    if (status != WHALE_OK || (*changes)->count > 0 || wait_ms == 0)
      return status;
    whale_free_changes(*changes);
    *changes = nullptr;
  }
}

void whale_watch_close(whale_watch* watch) {
  if (watch != nullptr) Module()->watches->close(watch);
}

whale_status whale_start_watch(whale_client* client, const void* prefix,
                               size_t prefix_bytes, uint32_t flags,
                               whale_watch** watch, whale_done* done,
                               void* context) {
  if (watch == nullptr) return IsNull("watch");
  *watch = nullptr;
  if (client == nullptr) return NoClient();
  return Module()->watches->start(client, prefix, prefix_bytes, flags, watch,
                                  done, context, &last_message);
}

whale_status whale_start_watch_wait(whale_watch* watch, uint32_t wait_ms,
                                    whale_done* done, void* context) {
  if (watch == nullptr) return IsNull("watch");
  return Module()->watches->start_wait(watch, wait_ms, done, context,
                                       &last_message);
}

int whale_same_group(whale_client* client, const void* a, size_t a_bytes,
                     const void* b, size_t b_bytes) {
  if (client == nullptr || a == nullptr || b == nullptr) return 0;
  return static_cast<int>(Module()->transactions->same_group(
      client, static_cast<const char*>(a), a_bytes, static_cast<const char*>(b),
      b_bytes));
}

whale_status whale_commit(whale_client* client, const whale_batch* batch,
                          whale_result** result) {
  if (result != nullptr) *result = nullptr;
  if (client == nullptr) return NoClient();
  return Waiting()->commit(client, batch, result, &last_message);
}

whale_status whale_start_commit(whale_client* client, const whale_batch* batch,
                                whale_done* done, void* context) {
  if (client == nullptr) return NoClient();
  return Module()->start_commit(client, batch, done, context, &last_message);
}

whale_transaction* whale_transaction_begin(whale_client* client) {
  return client != nullptr ? Module()->transactions->begin(client) : nullptr;
}

whale_status whale_transaction_get(whale_transaction* transaction,
                                   const void* key, size_t key_bytes,
                                   whale_result** result) {
  if (result != nullptr) *result = nullptr;
  if (transaction == nullptr) return IsNull("transaction");
  return Waiting()->transactions->get(transaction, key, key_bytes, result,
                                      &last_message);
}

whale_status whale_transaction_get_many(whale_transaction* transaction,
                                        const void* keys,
                                        const uint32_t* key_lengths,
                                        size_t key_count,
                                        whale_result** result) {
  if (result != nullptr) *result = nullptr;
  if (transaction == nullptr) return IsNull("transaction");
  if (key_lengths == nullptr && key_count != 0) return IsNull("key_lengths");
  return Waiting()->transactions->get_many(transaction, keys, key_lengths,
                                           key_count, result, &last_message);
}

void whale_transaction_set_timeout(whale_transaction* transaction,
                                   int64_t timeout_ms) {
  if (transaction == nullptr) return;
  Module()->transactions->set_timeout(transaction, timeout_ms);
}

whale_status whale_transaction_write(whale_transaction* transaction,
                                     const whale_mutation* mutation) {
  if (transaction == nullptr) return IsNull("transaction");
  return Module()->transactions->write(transaction, mutation, &last_message);
}

whale_status whale_transaction_commit(whale_transaction* transaction,
                                      uint32_t flags, whale_result** result) {
  if (result != nullptr) *result = nullptr;
  if (transaction == nullptr) return IsNull("transaction");
  return Waiting()->transactions->commit(transaction, flags, result,
                                         &last_message);
}

void whale_transaction_free(whale_transaction* transaction) {
  if (transaction != nullptr) Module()->transactions->free(transaction);
}

whale_status whale_transact(whale_client* client,
                            whale_transact_function* function, void* context,
                            uint32_t max_attempts, uint32_t flags) {
  if (client == nullptr) return NoClient();
  if (function == nullptr) return IsNull("function");
  return Waiting()->transactions->transact(client, function, context,
                                           max_attempts, flags, &last_message);
}

whale_status whale_lock_open(whale_client* client, const void* name,
                             size_t name_bytes, int64_t lifetime_ms,
                             uint32_t flags, whale_lock** lock) {
  if (lock == nullptr) return IsNull("lock");
  *lock = nullptr;
  if (client == nullptr) return NoClient();
  if (name == nullptr) return IsNull("name");
  return Module()->locks->open(client, name, name_bytes, lifetime_ms, flags,
                               lock, &last_message);
}

whale_status whale_lock_acquire(whale_lock* lock, int64_t wait_ms) {
  return RunOnLock(lock, LockCall::kAcquire, wait_ms);
}

whale_status whale_lock_hold(whale_lock* lock, int64_t wait_ms) {
  return RunOnLock(lock, LockCall::kHold, wait_ms);
}

whale_status whale_lock_release(whale_lock* lock) {
  return RunOnLock(lock, LockCall::kRelease, /*wait_ms=*/0);
}

whale_status whale_start_lock_acquire(whale_lock* lock, int64_t wait_ms,
                                      whale_done* done, void* context) {
  return StartOnLock(lock, LockCall::kAcquire, wait_ms, done, context);
}

whale_status whale_start_lock_hold(whale_lock* lock, int64_t wait_ms,
                                   whale_done* done, void* context) {
  return StartOnLock(lock, LockCall::kHold, wait_ms, done, context);
}

whale_status whale_start_lock_release(whale_lock* lock, whale_done* done,
                                      void* context) {
  return StartOnLock(lock, LockCall::kRelease, /*wait_ms=*/0, done, context);
}

uint64_t whale_lock_token(const whale_lock* lock) {
  return lock != nullptr ? Module()->locks->token(lock) : 0;
}

int64_t whale_lock_remaining_ms(const whale_lock* lock) {
  return lock != nullptr ? Module()->locks->remaining_ms(lock) : 0;
}

int whale_lock_held(const whale_lock* lock) {
  return static_cast<int>(whale_lock_remaining_ms(lock) > 0);
}

void whale_lock_close(whale_lock* lock) {
  if (lock != nullptr) Module()->locks->close(lock);
}

void whale_free_changes(whale_changes* changes) {
  if (changes != nullptr) Module()->free_changes(changes);
}

const whale_cluster_info* whale_cluster(whale_client* client) {
  return client != nullptr ? Module()->cluster(client) : nullptr;
}

whale_status whale_start_write(whale_client* client,
                               const whale_mutation* mutation, whale_done* done,
                               void* context) {
  if (client == nullptr) return NoClient();
  return Module()->start_write(client, mutation, done, context, &last_message);
}

whale_status whale_start(whale_client* client, const whale_operation* operation,
                         whale_done* done, void* context) {
  if (client == nullptr) return NoClient();
  return Module()->start(client, operation, done, context, &last_message);
}

void whale_cancel(whale_client* client, const void* context) {
  if (client != nullptr) Module()->cancel(client, context);
}

size_t whale_poll(whale_client* client, int64_t wait_us) {
  return client != nullptr ? Waiting()->poll(client, wait_us) : 0;
}

size_t whale_take(whale_client* client, int64_t wait_us,
                  const whale_result** results, size_t most) {
  if (client == nullptr || results == nullptr) return 0;
  return Waiting()->take(client, wait_us, results, most);
}

size_t whale_in_flight(const whale_client* client) {
  return client != nullptr ? Module()->in_flight(client) : 0;
}

void whale_wake(whale_client* client) {
  if (client != nullptr) Module()->wake(client);
}

void whale_wake_all(whale_client* client) {
  if (client != nullptr) Module()->wake_all(client);
}

int whale_descriptor(const whale_client* client) {
  return client != nullptr ? Module()->descriptor(client) : -1;
}

int64_t whale_prepare_wait(whale_client* client) {
  return client != nullptr ? Module()->prepare_wait(client) : 0;
}

whale_status whale_volume_create(const char* const* options, const char* name,
                                 uint64_t bytes) {
  const whale_status loaded = LoadFor(name);
  if (loaded != WHALE_OK) return loaded;
  return Volumes()->create(options, name, bytes, &last_message);
}

whale_status whale_volume_open(const char* const* options, const char* name,
                               uint64_t bytes, whale_volume** volume) {
  if (volume == nullptr) return IsNull("volume");
  *volume = nullptr;
  const whale_status loaded = LoadFor(name);
  if (loaded != WHALE_OK) return loaded;
  return Volumes()->open(options, name, bytes, volume, &last_message);
}

whale_status whale_volume_delete(const char* const* options, const char* name) {
  const whale_status loaded = LoadFor(name);
  if (loaded != WHALE_OK) return loaded;
  return Volumes()->remove(options, name, &last_message);
}

whale_status whale_volume_list(const char* const* options,
                               whale_volume_visit* visit, void* context) {
  if (visit == nullptr) return IsNull("visit");
  const whale_status loaded = Load();
  if (loaded != WHALE_OK) return loaded;
  return Volumes()->list(options, visit, context, &last_message);
}

void whale_volume_close(whale_volume* volume) {
  if (volume != nullptr) Volumes()->close(volume);
}

const whale_volume_info* whale_volume_describe(const whale_volume* volume) {
  return volume != nullptr ? Volumes()->describe(volume) : nullptr;
}

whale_status whale_volume_write(whale_volume* volume, uint64_t offset,
                                const void* data, size_t bytes) {
  if (volume == nullptr) return IsNull("volume");
  if (data == nullptr && bytes != 0) return IsNull("data");
  return Volumes()->write(volume, offset, data, bytes, &last_message);
}

whale_status whale_volume_zero(whale_volume* volume, uint64_t offset,
                               uint64_t bytes) {
  if (volume == nullptr) return IsNull("volume");
  return Volumes()->write(volume, offset, nullptr, bytes, &last_message);
}

whale_status whale_volume_commit(whale_volume* volume, uint64_t* number) {
  if (volume == nullptr) return IsNull("volume");
  uint64_t unwanted = 0;
  return Volumes()->commit(volume, number != nullptr ? number : &unwanted,
                           &last_message);
}

whale_status whale_volume_wait(whale_volume* volume, uint64_t number) {
  if (volume == nullptr) return IsNull("volume");
  return Volumes()->wait(volume, number, &last_message);
}

whale_status whale_volume_read(whale_volume* volume, uint64_t offset,
                               void* buffer, size_t bytes) {
  if (volume == nullptr) return IsNull("volume");
  if (buffer == nullptr && bytes != 0) return IsNull("buffer");
  return Volumes()->read(volume, offset, buffer, bytes, &last_message);
}
