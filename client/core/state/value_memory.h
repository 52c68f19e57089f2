// The memory in which servers read and write this client's large values.
#ifndef WHALE_CLIENT_CORE_STATE_VALUE_MEMORY_H_
#define WHALE_CLIENT_CORE_STATE_VALUE_MEMORY_H_

#include <cstdint>

#include "client/core/state/buffer_waits.h"
#include "client/core/state/buffers.h"
#include "client/core/state/program_memory.h"
#include "fabric/fabric.h"

namespace whale::client {

struct ValueMemory {
  ValueMemory(fabric::Fabric* fabric, uint64_t buffer_bytes)
      : buffer(fabric, buffer_bytes), program(fabric) {}

  ClientBuffer buffer;
  BufferWaits waits{&buffer};
  ProgramMemory program;
  uint64_t room_guess_bytes = 0;  // length of the last large value read
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_VALUE_MEMORY_H_
