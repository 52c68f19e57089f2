// Processes that use a volume by its core, and tell the history what they see.
// To destroy one is to kill it.
//
// Thread-safety: none. Ownership: what the stage points to outlives them.
#ifndef WHALE_SIM_VOLUMES_PROCESSES_H_
#define WHALE_SIM_VOLUMES_PROCESSES_H_

#include <cstdint>
#include <memory>

#include "sim/cluster.h"
#include "sim/volumes/history.h"
#include "sim/volumes/late_store.h"
#include "volume/core/access.h"
#include "volume/core/layout.h"

namespace whale::sim {

// What all processes of a run share.
struct VolumeStage {
  Cluster* cluster = nullptr;
  VolumeHistory* history = nullptr;
  LateStoreOptions store;
  volume::Layout layout;
  uint64_t volume_bytes = 0;
  int64_t think_ns = 0;         // max pause between the calls of a writer
  double discard_chance = 0.1;  // of a write to a new range
};

class VolumeProcess {
 public:
  // All its choices follow from `seed` and from the steps of its store.
  VolumeProcess(const VolumeStage& stage, uint64_t seed, bool is_copy = false)
      : stage_(stage),
        random_(seed),
        store_(stage.cluster, stage.store, seed, is_copy),
        access_(&store_, stage.layout),
        has_copies_(is_copy) {}
  virtual ~VolumeProcess() = default;

  // Returns a copy, as from a memory snapshot. Returns null unless this is a
  // writer whose client is connected. REQUIRES: !has_copies().
  virtual std::unique_ptr<VolumeProcess> Copy() { return nullptr; }
  bool has_copies() const { return has_copies_; }

  LateStore& store() { return store_; }
  // It has had a transaction acknowledged, or has finished its copy.
  bool has_succeeded() const { return has_succeeded_; }
  const absl::Status& status() const { return access_.status(); }

 protected:
  const VolumeStage stage_;
  Prng random_;
  LateStore store_;
  volume::Access access_;
  bool has_copies_;
  bool has_succeeded_ = false;
};

// Opens the volume, then writes, commits, reads and folds until it is fenced.
std::unique_ptr<VolumeProcess> StartVolumeWriter(const VolumeStage& stage);
// Creates or replaces the volume.
std::unique_ptr<VolumeProcess> StartVolumeImport(const VolumeStage& stage);
std::unique_ptr<VolumeProcess> StartVolumeExport(const VolumeStage& stage);

}  // namespace whale::sim

#endif  // WHALE_SIM_VOLUMES_PROCESSES_H_
