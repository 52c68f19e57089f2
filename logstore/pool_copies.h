// Writes a structure that a pool keeps in two copies.
#ifndef WHALE_LOGSTORE_POOL_COPIES_H_
#define WHALE_LOGSTORE_POOL_COPIES_H_

#include <atomic>
#include <cstddef>
#include <initializer_list>

#include "common/remote_memory.h"
#include "pmem/domain.h"

namespace whale::logstore {

// Writes one copy after the other, so that a crash leaves at least one whole.
template <typename Page>
void WriteBothCopies(pmem::PersistenceDomain& domain, const Page& page,
                     std::byte* copy0, std::byte* copy1) {
  for (std::byte* copy : {copy0, copy1}) {
    StoreShared(copy, page);
    std::atomic_thread_fence(std::memory_order_seq_cst);
    domain.Persist(copy, sizeof(Page));
  }
}

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_POOL_COPIES_H_
