// Stands in front of libpmem and libpmemobj, and tells a Mirror of the
// program's flushes and of the moments at which it may believe them durable.
//
// Those moments are the end of the outermost transaction, before any of the
// program's code for it runs, and each drain outside transactions. The drains
// within a transaction only order its flushes, which the Mirror does anyway.
//
// libpmemobj leaves these functions by longjmp, so they own nothing. Its few
// declarations are repeated here, so that the build does not need its headers.
#include <dlfcn.h>
#include <libpmem.h>
#include <sys/mman.h>
#include <sys/types.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "volume/pmem/mirror.h"

namespace whale::volume::pmem {
namespace {

// enum pobj_tx_stage and enum pobj_tx_param.
enum Stage : int { kStageNone = 0, kStageOnCommit = 2, kStageOnAbort = 3 };
enum Parameter : int { kParameterNone = 0, kParameterCallback = 3 };
using StageCallback = void (*)(void* pool, int stage, void* argument);

struct ThreadState {
  bool is_opening = false;
  bool is_closing = false;
  bool is_in_transaction = false;    // on the mirrored pool
  bool has_flushed = false;          // since the last Drain
  StageCallback callback = nullptr;  // the program's, of the open transaction
  void* argument = nullptr;
};
thread_local ThreadState this_thread;

// Null until the program opens a pool.
std::atomic<Mirror*> loaded_mirror = nullptr;

[[noreturn]] void Die(const char* what) {
  const char* const why = dlerror();
  std::fprintf(stderr, "whale: cannot load %s: %s\n", what,
               why == nullptr ? "not found" : why);
  _exit(kMirrorFailed);
}

void* FindNext(const char* name) {
  void* function = dlsym(RTLD_NEXT, name);
  // A plugin of the program may have loaded them for itself alone.
  for (const char* library : {"libpmemobj.so.1", "libpmem.so.1"}) {
    if (function != nullptr) break;
    void* const handle = dlopen(library, RTLD_LAZY | RTLD_NOLOAD);
    if (handle != nullptr) function = dlsym(handle, name);
  }
  if (function == nullptr) Die(name);
  return function;
}

// The function that this library hides.
#define WHALE_NEXT(name)                                            \
  ([] {                                                             \
    static auto* const next =                                       \
        reinterpret_cast<decltype(&(name))>(pmem::FindNext(#name)); \
    return next;                                                    \
  }())

Mirror* LoadMirror() {
  const char* const handover = std::getenv(kHandoverVariable);
  Dl_info self;
  if (handover == nullptr || dladdr(&loaded_mirror, &self) == 0) return nullptr;
  std::string path = self.dli_fname;
  path.replace(path.rfind('/') + 1, std::string::npos, kMirrorFile);
  void* const module = dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL);
  void* const make = module == nullptr ? nullptr : dlsym(module, kMirrorSymbol);
  if (make == nullptr) Die(path.c_str());
  loaded_mirror = reinterpret_cast<MakeMirror*>(make)(handover);
  return loaded_mirror;
}

bool OpensCopyOnWrite() {
  static auto* const get = reinterpret_cast<int (*)(void*, const char*, void*)>(
      FindNext("pmemobj_ctl_get"));
  int is_on = 0;
  return get(nullptr, "copy_on_write.at_open", &is_on) == 0 && is_on != 0;
}

template <typename OpenPool>
void* Open(OpenRequest request, const OpenPool& open_pool) {
  static Mirror* const mirror = LoadMirror();
  if (mirror == nullptr || request.path == nullptr) return open_pool();
  request.is_copy_on_write = !request.creates && OpensCopyOnWrite();
  const Opening opening = mirror->BeforeOpen(request);
  if (opening == Opening::kUnmirrored) return open_pool();
  if (opening == Opening::kBusy) {
    errno = request.creates ? EEXIST : EWOULDBLOCK;  // as libpmemobj would
    return nullptr;
  }
  this_thread.is_opening = true;
  void* const pool = open_pool();
  const int error = errno;
  this_thread.is_opening = false;
  this_thread.has_flushed = false;
  mirror->AfterOpen(pool);
  errno = error;
  return pool;
}

bool IsMirrored(const void* address) {
  const Mirror* const mirror = loaded_mirror;
  return mirror != nullptr && mirror->Contains(address);
}

void OnFlush(const void* address, size_t bytes) {
  Mirror* const mirror = loaded_mirror;
  if (mirror == nullptr) return;
  const int error = errno;
  if (mirror->Flush(address, bytes, this_thread.is_opening)) {
    this_thread.has_flushed = !this_thread.is_closing;
    // The pool may be unmapped before a drain comes.
    if (this_thread.is_closing) mirror->Drain(/*ends_transaction=*/false);
  }
  errno = error;
}

void OnDrain(bool ends_transaction = false) {
  ThreadState& thread = this_thread;
  if (!thread.has_flushed || thread.is_in_transaction || thread.is_opening) {
    return;
  }
  const int error = errno;
  thread.has_flushed = false;
  loaded_mirror.load()->Drain(ends_transaction);
  errno = error;
}

// After the stores of pmem_memcpy and its kin, which have not drained.
void* OnStores(void* address, size_t bytes, unsigned flags) {
  if ((flags & PMEM_F_MEM_NOFLUSH) != 0) return address;
  OnFlush(address, bytes);
  if ((flags & PMEM_F_MEM_NODRAIN) == 0) pmem_drain();
  return address;
}

// libpmemobj calls it for the outermost transaction only.
void OnStage(void* pool, int stage, void*) {
  const ThreadState before = this_thread;
  if (stage == kStageOnCommit || stage == kStageOnAbort) {
    this_thread.is_in_transaction = false;
    OnDrain(before.is_in_transaction);
  } else if (stage == kStageNone) {
    this_thread.callback = nullptr;
  }
  if (before.callback != nullptr) before.callback(pool, stage, before.argument);
}

}  // namespace
}  // namespace whale::volume::pmem

namespace pmem = whale::volume::pmem;
using pmem::OnDrain;
using pmem::OnFlush;
using pmem::OnStores;

#pragma GCC visibility push(default)
extern "C" {

void pmemobj_tx_abort(int error);
int pmemobj_tx_stage();
int pmemobj_tx_lock(int type, void* lock);

void* pmemobj_open(const char* path, const char* layout) {
  return pmem::Open({.path = path, .layout = layout},
                    [=] { return WHALE_NEXT(pmemobj_open)(path, layout); });
}

void* pmemobj_create(const char* path, const char* layout, size_t bytes,
                     mode_t mode) {
  return pmem::Open({.path = path, .creates = true}, [=] {
    return WHALE_NEXT(pmemobj_create)(path, layout, bytes, mode);
  });
}

void pmemobj_close(void* pool) {
  pmem::Mirror* const mirror = pmem::loaded_mirror;
  const bool is_mirrored = mirror != nullptr && mirror->BeforeClose(pool);
  pmem::this_thread.is_closing = is_mirrored;
  WHALE_NEXT(pmemobj_close)(pool);
  pmem::this_thread.is_closing = false;
  if (is_mirrored) mirror->AfterClose();
}

// A transaction has one callback. OnStage takes its place, and calls it.
int pmemobj_tx_begin(void* pool, void* jump_buffer, ...) {
  pmem::ThreadState& thread = pmem::this_thread;
  if (WHALE_NEXT(pmemobj_tx_stage)() == pmem::kStageNone) {
    thread.callback = nullptr;
  }
  va_list parameters;
  va_start(parameters, jump_buffer);
  while (const int type = va_arg(parameters, int)) {
    if (type == pmem::kParameterCallback) {
      thread.callback = va_arg(parameters, pmem::StageCallback);
      thread.argument = va_arg(parameters, void*);
    } else {
      va_arg(parameters, void*);
    }
  }
  va_end(parameters);

  int error = WHALE_NEXT(pmemobj_tx_begin)(
      pool, jump_buffer, pmem::kParameterCallback, &pmem::OnStage,
      static_cast<void*>(nullptr), pmem::kParameterNone);
  if (error != 0) return error;
  thread.is_in_transaction = pmem::IsMirrored(pool);

  va_start(parameters, jump_buffer);
  for (int type = va_arg(parameters, int); type != 0 && error == 0;
       type = va_arg(parameters, int)) {
    if (type == pmem::kParameterCallback) {
      va_arg(parameters, pmem::StageCallback);
      va_arg(parameters, void*);
    } else {
      error = WHALE_NEXT(pmemobj_tx_lock)(type, va_arg(parameters, void*));
    }
  }
  va_end(parameters);
  if (error != 0) WHALE_NEXT(pmemobj_tx_abort)(error);
  return error;
}

// The volume makes the pool durable, so an msync for each flush would be waste.
int pmem_is_pmem(const void* address, size_t bytes) {
  if (pmem::this_thread.is_opening || pmem::IsMirrored(address)) {
    return 1;
  }
  return WHALE_NEXT(pmem_is_pmem)(address, bytes);
}

void pmem_flush(const void* address, size_t bytes) {
  WHALE_NEXT(pmem_flush)(address, bytes);
  OnFlush(address, bytes);
}
void pmem_drain() {
  WHALE_NEXT(pmem_drain)();
  OnDrain();
}
void pmem_persist(const void* address, size_t bytes) {
  pmem_flush(address, bytes);
  pmem_drain();
}

void pmem_deep_flush(const void* address, size_t bytes) {
  WHALE_NEXT(pmem_deep_flush)(address, bytes);
  OnFlush(address, bytes);
}
int pmem_deep_drain(const void* address, size_t bytes) {
  OnDrain();
  return WHALE_NEXT(pmem_deep_drain)(address, bytes);
}
int pmem_deep_persist(const void* address, size_t bytes) {
  pmem_deep_flush(address, bytes);
  return pmem_deep_drain(address, bytes);
}

// pmem_msync calls it, too.
int msync(void* address, size_t bytes, int flags) {
  if (pmem::IsMirrored(address)) {
    OnFlush(address, bytes);
    OnDrain();
  }
  return WHALE_NEXT(msync)(address, bytes, flags);
}

void* pmem_memmove(void* to, const void* from, size_t bytes, unsigned flags) {
  WHALE_NEXT(pmem_memmove)(to, from, bytes, flags | PMEM_F_MEM_NODRAIN);
  return OnStores(to, bytes, flags);
}
void* pmem_memcpy(void* to, const void* from, size_t bytes, unsigned flags) {
  return pmem_memmove(to, from, bytes, flags);
}
void* pmem_memset(void* to, int byte, size_t bytes, unsigned flags) {
  WHALE_NEXT(pmem_memset)(to, byte, bytes, flags | PMEM_F_MEM_NODRAIN);
  return OnStores(to, bytes, flags);
}
void* pmem_memmove_nodrain(void* to, const void* from, size_t bytes) {
  return pmem_memmove(to, from, bytes, PMEM_F_MEM_NODRAIN);
}
void* pmem_memcpy_nodrain(void* to, const void* from, size_t bytes) {
  return pmem_memmove(to, from, bytes, PMEM_F_MEM_NODRAIN);
}
void* pmem_memset_nodrain(void* to, int byte, size_t bytes) {
  return pmem_memset(to, byte, bytes, PMEM_F_MEM_NODRAIN);
}
void* pmem_memmove_persist(void* to, const void* from, size_t bytes) {
  return pmem_memmove(to, from, bytes, 0);
}
void* pmem_memcpy_persist(void* to, const void* from, size_t bytes) {
  return pmem_memmove(to, from, bytes, 0);
}
void* pmem_memset_persist(void* to, int byte, size_t bytes) {
  return pmem_memset(to, byte, bytes, 0);
}

}  // extern "C"
#pragma GCC visibility pop
