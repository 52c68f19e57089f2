// A client that writes keys with a TTL, and reads each one until it is gone.
//
// Thread-safety: none. Ownership: cluster and checker outlive it, and the world
// does not run after it.
#ifndef WHALE_SIM_CLOCKS_TTL_PROBE_H_
#define WHALE_SIM_CLOCKS_TTL_PROBE_H_

#include <cstdint>
#include <deque>
#include <memory>

#include "sim/clocks/ttl_checker.h"
#include "sim/cluster.h"

namespace whale::sim::clocks {

class TtlProbe {
 public:
  // A backup learns of each in another way.
  enum class Form : uint8_t { kSmall, kLarge, kBatch };

  TtlProbe(Cluster* cluster, TtlChecker* checker)
      : world_(&cluster->world()),
        checker_(checker),
        client_(cluster->AddClient()) {}

  // Begins to write a new key.
  void Put(int64_t ttl_ns, Form form = Form::kSmall);
  // Reads the key that has expired last once more.
  void Revisit();

  bool is_writing() const { return writing_ > 0; }
  bool has_live_keys() const { return failed_ + expired_ < keys_.size(); }
  uint64_t puts() const { return keys_.size(); }
  uint64_t expired() const { return expired_; }

 private:
  void Read(TtlKey* key);
  void ReadLater(TtlKey* key);

  World* const world_;
  TtlChecker* const checker_;
  const std::shared_ptr<ClientNode> client_;
  std::deque<TtlKey> keys_;
  TtlKey* last_expired_ = nullptr;
  uint64_t writing_ = 0, failed_ = 0, expired_ = 0;
};

}  // namespace whale::sim::clocks

#endif  // WHALE_SIM_CLOCKS_TTL_PROBE_H_
