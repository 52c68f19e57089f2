// Where gRPC's own log goes.
//
// Thread-safety: both functions from any thread.
#ifndef WHALE_CONTROL_RPC_QUIET_LOG_H_
#define WHALE_CONTROL_RPC_QUIET_LOG_H_

#include <cstdint>
#include <string_view>

namespace whale::control {

// gRPC writes to standard error what is an answer to somebody here (a port in
// use, garbage from a peer). GRPC_VERBOSITY brings the log back. Messages
// before an abort of the process are always shown.
void QuietLog();

enum class GrpcLogKind : uint8_t {
  kNoise,
  kAskedFor,  // by GRPC_VERBOSITY
  kFatal,
  kFailedHandshake,  // of TLS; anybody can cause these
};
using GrpcLog = void (*)(GrpcLogKind kind, std::string_view text);

// Gives all messages to `log`, which must not block. gRPC would write them
// itself, from threads that serve. From gRPC 1.65 on, this only does QuietLog.
void SendGrpcLogTo(GrpcLog log);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_QUIET_LOG_H_
