#include "fabric/fabric.h"

#include "absl/strings/str_cat.h"

namespace whale::fabric {

absl::StatusOr<StreamId> Fabric::OpenStream(RegionId, uint64_t, uint64_t,
                                            uint32_t) {
  return absl::UnimplementedError(
      absl::StrCat("the fabric ", std::string(name()),
                   " has no append streams; use shm, tcp or verbs"));
}

void Fabric::AcceptSender(ConnectionId connection, std::span<const std::byte>,
                          StreamId) {
  Reject(connection, "this fabric has no append streams");
}

std::string_view FlushMethodName(FlushMethod method) {
  switch (method) {
    case FlushMethod::kNone:
      return "none";
    case FlushMethod::kNativeFlush:
      return "native flush";
    case FlushMethod::kReadAfterWrite:
      return "read after write";
    case FlushMethod::kReceiverFlush:
      return "receiver flush";
  }
  return "unknown";
}

std::string_view OpcodeName(Opcode opcode) {
  switch (opcode) {
    case Opcode::kWrite:
      return "WRITE";
    case Opcode::kWriteWithImm:
      return "WRITE_WITH_IMM";
    case Opcode::kRead:
      return "READ";
    case Opcode::kRemoteFlush:
      return "FLUSH";
    case Opcode::kAppend:
      return "APPEND";
  }
  return "unknown";
}

std::string_view EventKindName(EventKind kind) {
  switch (kind) {
    case EventKind::kCompleted:
      return "completed";
    case EventKind::kReceived:
      return "received";
    case EventKind::kReceivedImm:
      return "received immediate";
    case EventKind::kConnectRequest:
      return "connect request";
    case EventKind::kConnected:
      return "connected";
    case EventKind::kConnectFailed:
      return "connect failed";
    case EventKind::kDisconnected:
      return "disconnected";
  }
  return "unknown";
}

}  // namespace whale::fabric
