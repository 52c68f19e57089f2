// What one connection needs of the NIC: registered buffers and a queue pair.
//
// Making them takes commands to the NIC's firmware, which block.
//
// Thread-safety: none, but it may be made on any thread. Ownership: it is
// destroyed before its Adapter.
#ifndef WHALE_FABRIC_VERBS_EQUIPMENT_H_
#define WHALE_FABRIC_VERBS_EQUIPMENT_H_

#include "absl/status/status.h"
#include "fabric/shared_memory.h"
#include "fabric/verbs/handles.h"
#include "fabric/verbs/queue_pair.h"

namespace whale::fabric::verbs {

struct Equipment {
  // See buffer_layout.h. Before the queue pair, so that they outlive it.
  SharedMemory buffers;
  MemoryHandle buffer_handle;
  QueuePairHandle pair;
};

// Fills `equipment` unless it has a queue pair. A new one is in the state INIT.
absl::Status Equip(const QueuePairConfig& config, Equipment* equipment);

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_EQUIPMENT_H_
