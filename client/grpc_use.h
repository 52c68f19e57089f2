// Protects the program from gRPC's start and end.
//
// gRPC aborts the process if it cannot open descriptors when it starts. It ends
// on its own threads, a moment after its last channel. A child that is forked
// in that moment would hang, so fork() waits for the end.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CLIENT_GRPC_USE_H_
#define WHALE_CLIENT_GRPC_USE_H_

#include "absl/status/status.h"

namespace whale::client {

// gRPC runs while one exists.
class GrpcUse {
 public:
  // Errors: kResourceExhausted.
  static absl::Status CheckDescriptors();

  GrpcUse();
  ~GrpcUse();
  GrpcUse(const GrpcUse&) = delete;
  GrpcUse& operator=(const GrpcUse&) = delete;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_GRPC_USE_H_
