// The boundary between libwhale.so.0 and its module.
//
// libwhale.so.0 is small and needs only libc. It loads a module,
// whale/client.so beside it, which has the C++ SDK and needs gRPC, protobuf and
// Abseil. So these never enter the program's own scope of symbols. (Debian's
// static libraries of them cannot be part of a shared library, because they are
// not compiled for it.)
//
// The module is loaded at the first call, which may come after an upgrade of
// the package. So it serves the libraries of the last release too: the
// tables here only grow at their ends, and nothing else changes
// (tests/releases/interface.py).
#ifndef WHALE_CLIENT_C_CALLS_H_
#define WHALE_CLIENT_C_CALLS_H_

#include <cstdint>

#include "client/lock/lock_call.h"
#include "whale/whale.h"
#include "whale/whale_lock.h"

namespace whale::c {

// Why a call failed. Longer texts are cut off.
struct Message {
  char text[1024];
  whale_write_outcome outcome;
};

// As Calls, for the functions whale_volume_*. Pointers to write to are never
// null.
struct VolumeCalls {
  whale_status (*create)(const char* const* options, const char* name,
                         uint64_t bytes, Message* why);
  whale_status (*open)(const char* const* options, const char* name,
                       uint64_t bytes, whale_volume** volume, Message* why);
  whale_status (*remove)(const char* const* options, const char* name,
                         Message* why);
  whale_status (*list)(const char* const* options, whale_volume_visit* visit,
                       void* context, Message* why);
  void (*close)(whale_volume* volume);
  const whale_volume_info* (*describe)(const whale_volume* volume);
  // `data`: null for zeros.
  whale_status (*write)(whale_volume* volume, uint64_t offset, const void* data,
                        uint64_t bytes, Message* why);
  whale_status (*commit)(whale_volume* volume, uint64_t* number, Message* why);
  whale_status (*wait)(whale_volume* volume, uint64_t number, Message* why);
  whale_status (*read)(whale_volume* volume, uint64_t offset, void* buffer,
                       size_t bytes, Message* why);
};
extern const VolumeCalls kVolumeCalls;  // in the module

// As Calls, for whale_same_group and the functions whale_transaction_*.
struct TransactionCalls {
  bool (*same_group)(whale_client* client, const char* a, size_t a_bytes,
                     const char* b, size_t b_bytes);
  whale_transaction* (*begin)(whale_client* client);
  whale_status (*get)(whale_transaction* transaction, const void* key,
                      size_t key_bytes, whale_result** result, Message* why);
  whale_status (*write)(whale_transaction* transaction,
                        const whale_mutation* mutation, Message* why);
  whale_status (*commit)(whale_transaction* transaction, uint32_t flags,
                         whale_result** result, Message* why);
  void (*free)(whale_transaction* transaction);
  whale_status (*transact)(whale_client* client,
                           whale_transact_function* function, void* context,
                           uint32_t max_attempts, uint32_t flags, Message* why);
  void (*set_timeout)(whale_transaction* transaction, int64_t timeout_ms);
  whale_status (*get_many)(whale_transaction* transaction, const void* keys,
                           const uint32_t* key_lengths, size_t key_count,
                           whale_result** result, Message* why);
};
extern const TransactionCalls kTransactionCalls;  // in the module

// As Calls, for the functions of watches.
struct WatchCalls {
  whale_status (*open)(whale_client* client, const void* prefix,
                       size_t prefix_bytes, uint32_t flags,
                       const char* position, whale_watch** watch, Message* why);
  whale_status (*start)(whale_client* client, const void* prefix,
                        size_t prefix_bytes, uint32_t flags,
                        whale_watch** watch, whale_done* done, void* context,
                        Message* why);
  whale_status (*start_wait)(whale_watch* watch, uint32_t wait_ms,
                             whale_done* done, void* context, Message* why);
  whale_status (*next)(whale_watch* watch, uint32_t wait_ms,
                       whale_changes** changes, Message* why);
  void (*close)(whale_watch* watch);
  whale_status (*position)(whale_watch* watch, size_t unhandled,
                           const char** position, Message* why);
};
extern const WatchCalls kWatchCalls;  // in the module

// As Calls, for the functions of whale/whale_lock.h.
struct LockCalls {
  whale_status (*open)(whale_client* client, const void* name,
                       size_t name_bytes, int64_t lifetime_ms, uint32_t flags,
                       whale_lock** lock, Message* why);
  whale_status (*run)(whale_lock* lock, client::LockCall call, int64_t wait_ms,
                      Message* why);
  whale_status (*start)(whale_lock* lock, client::LockCall call,
                        int64_t wait_ms, whale_done* done, void* context,
                        Message* why);
  uint64_t (*token)(const whale_lock* lock);
  int64_t (*remaining_ms)(const whale_lock* lock);
  void (*close)(whale_lock* lock);
};
extern const LockCalls kLockCalls;  // in the module

// Functions of whale/whale.h with the same names. Clients are never null. No
// function throws, and each that returns a failure fills in `why`.
struct Calls {
  // Stores the new version in `version` and the result in `result`, unless they
  // are null.
  whale_status (*run)(whale_client* client, const whale_operation* operation,
                      uint64_t* version, whale_result** result, Message* why);
  whale_status (*start)(whale_client* client, const whale_operation* operation,
                        whale_done* done, void* context, Message* why);
  whale_status (*connect)(const char* const* options, whale_client** client,
                          Message* why);
  void (*close)(whale_client* client);
  void (*free)(whale_result* result);
  size_t (*poll)(whale_client* client, int64_t wait_us);
  size_t (*take)(whale_client* client, int64_t wait_us,
                 const whale_result** results, size_t most);
  size_t (*in_flight)(const whale_client* client);
  void (*wake)(whale_client* client);
  int (*descriptor)(const whale_client* client);
  int64_t (*prepare_wait)(whale_client* client);
  const VolumeCalls* volumes;
  // As `run`, and stores the number of an increment or append in `number`.
  whale_status (*write)(whale_client* client, const whale_mutation* mutation,
                        int64_t* number, whale_result** result, Message* why);
  whale_status (*start_write)(whale_client* client,
                              const whale_mutation* mutation, whale_done* done,
                              void* context, Message* why);
  const whale_details* (*details_of)(const whale_result* result);
  whale_status (*register_memory)(whale_client* client, const void* data,
                                  size_t bytes, int fd, uint64_t fd_offset,
                                  Message* why);
  whale_status (*unregister)(whale_client* client, const void* data,
                             Message* why);
  whale_status (*read_changes)(whale_client* client, uint32_t shard,
                               uint64_t from, uint32_t flags, uint32_t wait_ms,
                               whale_changes** changes, Message* why);
  void (*free_changes)(whale_changes* changes);
  const whale_cluster_info* (*cluster)(whale_client* client);
  whale_status (*commit)(whale_client* client, const whale_batch* batch,
                         whale_result** result, Message* why);
  whale_status (*start_commit)(whale_client* client, const whale_batch* batch,
                               whale_done* done, void* context, Message* why);
  const TransactionCalls* transactions;
  const WatchCalls* watches;
  whale_status (*shutdown)(whale_client* client, Message* why);
  void (*cancel)(whale_client* client, const void* context);
  const LockCalls* locks;
  void (*wake_all)(whale_client* client);
  whale_status (*read_changes_within)(whale_client* client, uint32_t shard,
                                      uint64_t from, uint32_t flags,
                                      uint32_t wait_ms, int64_t timeout_ms,
                                      whale_changes** changes, Message* why);
};

// The one symbol of the module: whale_module_calls. Returns null if the module
// is older than the library that asks, or that is older than 0.21.0.
inline constexpr char kCallsSymbol[] = "whale_module_calls";
using GetCalls = const Calls*(const char* library_version);

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_CALLS_H_
