// The boundary between the library that `whale volume run` preloads and its
// module.
//
// The preloaded library enters the scope of symbols of the program and all its
// children, so it is small. It loads the module, which has the SDK and needs
// gRPC, when a pool is opened.
//
// Order: the volume always has what persistent memory could have after a loss
// of power. Each of its transactions has all lines that any thread has flushed
// until then, so none is there without those that were flushed before it.
//
// Failure: a program cannot be told that a flush has failed. So calls stall
// while the cluster is unreachable or full, and end the process with
// kMirrorFailed after any other error.
#ifndef WHALE_VOLUME_PMEM_MIRROR_H_
#define WHALE_VOLUME_PMEM_MIRROR_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace whale::volume::pmem {

inline constexpr char kPreloadFile[] = "pmem-preload.so";
inline constexpr char kMirrorFile[] = "pmem-mirror.so";
// Has the path of a Handover, whose shared page is a RunState.
inline constexpr char kHandoverVariable[] = "WHALE_VOLUME_RUN";
inline constexpr int kMirrorFailed = 2;

// Of all processes of one `whale volume run`.
struct RunState {
  // File and volume were equal when this generation ended. 0: not known.
  std::atomic<uint64_t> equal_generation;
  std::atomic<uint64_t> equal_position;  // see KnownEqual
  std::atomic<uint64_t> equal_inode;
  std::atomic<bool> volume_has_pool;
  std::atomic<bool> allows_other_pools;  // which are not mirrored
  std::atomic<bool> has_begun_open;      // of the mirrored pool
  std::atomic<bool> has_failed;      // a process has ended with kMirrorFailed
  std::atomic<bool> is_replaced;     // because another run has the volume
  std::atomic<bool> has_met_outage;  // is why it has failed
  std::atomic<uint64_t> opens;
  std::atomic<uint64_t> transactions;  // of libpmemobj, that changed something
  // Commits for which threads have waited while the pool was in use.
  std::atomic<uint64_t> round_trips;
  std::atomic<uint64_t> bytes;
};

struct OpenRequest {
  const char* path = nullptr;
  const char* layout = nullptr;
  bool creates = false;
  bool is_copy_on_write = false;  // libpmemobj will not change the file
};

enum class Opening : uint8_t {
  kMirrored,  // the same thread calls libpmemobj, and AfterOpen with its result
  kUnmirrored,
  kBusy,  // somebody has the pool open; the call must fail
};

// Thread-safety: any threads.
class Mirror {
 public:
  virtual Opening BeforeOpen(const OpenRequest& request) = 0;
  virtual void AfterOpen(void* pool) = 0;
  // Returns true for the mirrored pool. Then the same thread calls libpmemobj,
  // with a Drain after each Flush, and AfterClose.
  virtual bool BeforeClose(void* pool) = 0;
  virtual void AfterClose() = 0;

  virtual bool Contains(const void* address) const = 0;
  // Notes a flush. Returns true if it is within the pool. `is_opening`: the
  // thread is between BeforeOpen and AfterOpen.
  virtual bool Flush(const void* address, size_t bytes, bool is_opening) = 0;
  // Returns when all flushes so far are durable in the volume.
  virtual void Drain(bool ends_transaction) = 0;

 protected:
  ~Mirror() = default;
};

// The one symbol of the module. The Mirror lives as long as the process.
inline constexpr char kMirrorSymbol[] = "whale_pmem_mirror";
using MakeMirror = Mirror*(const char* handover_path);

}  // namespace whale::volume::pmem

#endif  // WHALE_VOLUME_PMEM_MIRROR_H_
