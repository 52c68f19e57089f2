// The state of all mock devices: tables in memory that the processes share.
//
// A handle of libibverbs is an index into a table. An entry whose `process` is
// 0 is free. Pages are taken only when they are used.
//
// Thread-safety: everything is guarded by the Lock, except CompletionQueue's
// `needs_look` and `resend_at_ns`.
#ifndef WHALE_FABRIC_VERBS_MOCK_NETWORK_H_
#define WHALE_FABRIC_VERBS_MOCK_NETWORK_H_

#include <infiniband/verbs.h>
#include <pthread.h>
#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

#include "fabric/verbs/mock/mock.h"

namespace whale::fabric::verbs::mock {

inline constexpr uint32_t kMaxPairRequests = 512;
inline constexpr uint32_t kMaxSharedReceives = 16384;
inline constexpr uint32_t kMaxCompletions = 131072;
inline constexpr uint32_t kMaxInline = 256;

template <typename T, uint32_t kMax>
struct Ring {
  void Reset(uint32_t max) {
    capacity = max;
    first = size = 0;
  }
  bool full() const { return size == capacity; }
  T& operator[](uint32_t i) { return items[(first + i) % capacity]; }
  // A process that is killed in here must not leave half an item.
  void Push(const T& item) {
    (*this)[size] = item;
    std::atomic_signal_fence(std::memory_order_seq_cst);
    ++size;
  }
  T Pop() {
    const T item = (*this)[0];
    first = --size == 0 ? 0 : (first + 1) % capacity;
    return item;
  }
  template <typename Predicate>
  void EraseIf(Predicate erase) {
    for (uint32_t left = size; left > 0; --left) {
      const T item = Pop();
      if (!erase(item)) Push(item);
    }
  }

  uint32_t capacity;
  uint32_t first;
  uint32_t size;
  std::array<T, kMax> items;
};

// Iteration covers only the entries that were ever used, to touch few pages.
template <typename T, uint32_t kMax>
struct Table {
  constexpr size_t size() const { return kMax; }
  T& operator[](size_t i) { return entries[i]; }
  const T& operator[](size_t i) const { return entries[i]; }
  T* begin() { return entries.data(); }
  T* end() { return begin() + used; }
  const T* begin() const { return entries.data(); }
  const T* end() const { return begin() + used; }

  uint32_t used;
  std::array<T, kMax> entries;
};

// A pipe whose reading end a process waits for.
struct Doorbell {
  pid_t process;
  int reading_fd;
  int writing_fd;
};

struct Device {
  pid_t process;
  Profile profile;
  bool has_failed;
  bool is_unplugged;
  Doorbell doorbell;
  Costs costs;
  uint32_t passed_writes;
  Ring<ibv_async_event, 1024> events;
};

struct Region {
  pid_t process;
  RegionInfo info;
};

struct CompletionQueue {
  pid_t process;
  uint32_t device;
  ibv_cq* object;
  Doorbell doorbell;  // of its channel; `process` 0: it has none
  bool is_armed;
  uint32_t polls_until_flush;  // of late receives; 0: there are none
  int vector;
  std::atomic<bool> needs_look;
  std::atomic<int64_t> resend_at_ns;  // of dropped packets; 0: there are none
  Ring<ibv_wc, kMaxCompletions> entries;
};

struct Receive {
  uint64_t id;
  ibv_sge piece;
};

struct SharedQueue {
  pid_t process;
  uint32_t domain;
  Ring<Receive, kMaxSharedReceives> receives;
};

struct Send {
  ibv_send_wr request;  // its pointers are not used
  ibv_sge piece;
  std::array<std::byte, kMaxInline> inlined;
  bool has_landed;        // ahead of an earlier WRITE
  int64_t late_until_ns;  // 0: no later WRITE has passed it
};

struct Pair {
  pid_t process;
  uint32_t device;
  uint32_t domain;
  uint32_t number;
  uint32_t send_completions;
  uint32_t receive_completions;
  int shared_queue;  // -1: none
  ibv_qp* object;
  ibv_qp_attr attributes;
  // Posted since the last signaled request that has completed.
  uint32_t used_slots;
  uint32_t last_length;      // of the last request that had bytes
  int64_t dropped_since_ns;  // of the first send; 0: it was not dropped
  Ring<Send, kMaxPairRequests> sends;  // that wait for the peer
  Ring<Receive, kMaxPairRequests> receives;
};

struct Network {
  pthread_mutex_t mutex;
  bool is_ready;
  uint32_t serial;  // makes keys and numbers unique
  Table<Device, 512> devices;
  Table<Region, 16384> regions;
  Table<CompletionQueue, 512> completion_queues;
  Table<SharedQueue, 32> shared_queues;
  Table<Pair, 8192> pairs;
};

Network& TheNetwork();

class Lock {
 public:
  Lock();
  ~Lock();
  Lock(const Lock&) = delete;
  Lock& operator=(const Lock&) = delete;
};

// The profile of devices that are opened now.
Profile CurrentProfile();
ibv_gid GidOf(const Profile& profile);
// Blocks as the resolution of an address that nobody has.
void ResolveInVain();
// Blocks as a command to the firmware. The caller does not hold the Lock.
void SendCommand(const ibv_context* context);

// Frees the entries of processes that have ended, and marks this one as alive.
void JoinNetwork();
int64_t NowNs();

// Returns false for a process that has ended, even if its id is in use again.
bool IsAlive(pid_t process);
// Returns false if a process has ended.
bool CopyBytes(pid_t to_process, uint64_t to, pid_t from_process, uint64_t from,
               size_t length_bytes);

// Returns false, with errno, if there are no descriptors.
bool OpenDoorbell(Doorbell* doorbell);
void CloseDoorbell(const Doorbell& doorbell);
void RingDoorbell(const Doorbell& doorbell);
// Takes one ring back. Returns false if there is none.
bool TakeRing(int reading_fd);

void Report(Device& device, const ibv_async_event& event);
// Appends "PID LINE" to the log, if there is one.
void Note(const std::string& line);
// Returns true if the file `fatal-PID` of this process exists.
bool IsToldToFail();
// Returns the number in the file `drop-PID` of this process, or kDropsNothing
// without that file. Returns nothing if there is no directory.
std::optional<uint32_t> ToldToDropFrom();

}  // namespace whale::fabric::verbs::mock

#endif  // WHALE_FABRIC_VERBS_MOCK_NETWORK_H_
