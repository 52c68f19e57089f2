#include "fabric/verbs/equipment.h"

#include <cerrno>

#include "common/status_macros.h"
#include "fabric/verbs/buffer_layout.h"

namespace whale::fabric::verbs {

absl::Status Equip(const QueuePairConfig& config, Equipment* equipment) {
  if (equipment->pair != nullptr) return absl::OkStatus();
  SharedMemory& buffers = equipment->buffers;
  WHALE_ASSIGN_OR_RETURN(
      buffers,
      SharedMemory::CreatePrivate(kReceiveBuffersAt +
                                  config.receive_requests * kMaxMessageBytes));
  equipment->buffer_handle.reset(ibv_reg_mr(
      config.domain, buffers.data(), buffers.size(), IBV_ACCESS_LOCAL_WRITE));
  if (equipment->buffer_handle == nullptr) {
    return VerbsError("register a connection's buffers", errno);
  }
  WHALE_ASSIGN_OR_RETURN(equipment->pair, MakeQueuePair(config));
  return absl::OkStatus();
}

}  // namespace whale::fabric::verbs
