// Protects the program from gRPC's start and end.
//
// gRPC aborts the process if it cannot open descriptors when it starts. It ends
// on its own threads, a moment after its last channel. A child that is forked
// in that moment would hang, so fork() waits for the end.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CLIENT_SDK_GRPC_USE_H_
#define WHALE_CLIENT_SDK_GRPC_USE_H_

#include "absl/status/status.h"
#include "client/shared/forks.h"

namespace whale::client {

// gRPC runs while one exists.
class GrpcUse {
 public:
  // Call it before a new client. Errors: kResourceExhausted: too few
  // descriptors; kUnavailable: this process has inherited a client, or a
  // gRPC that cannot start again.
  static absl::Status Prepare();

  GrpcUse();
  ~GrpcUse();
  GrpcUse(const GrpcUse&) = delete;
  GrpcUse& operator=(const GrpcUse&) = delete;

 private:
  const OpenClient open_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_GRPC_USE_H_
