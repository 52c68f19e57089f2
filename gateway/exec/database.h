// The keys that one token reaches, and the executor of its writes.
//
// Thread-safety: none. Ownership: the store outlives this.
#ifndef WHALE_GATEWAY_EXEC_DATABASE_H_
#define WHALE_GATEWAY_EXEC_DATABASE_H_

#include "common/placement.h"
#include "gateway/exec/element_reads.h"
#include "gateway/exec/executor.h"
#include "gateway/store/keyspace.h"
#include "gateway/store/store.h"

namespace whale::gateway {

class Database : public Keyspace {
 public:
  explicit Database(ClusterStore* store)
      : Keyspace(store), executor_(store), element_reads_(store) {}

  Executor& executor() { return executor_; }
  ElementReads& element_reads() { return element_reads_; }

 private:
  Executor executor_;
  ElementReads element_reads_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_DATABASE_H_
