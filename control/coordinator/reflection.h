// What gRPC's server reflection says about a coordinator. It describes only the
// public API, and not the service Control, which is for Whale's own servers.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_COORDINATOR_REFLECTION_H_
#define WHALE_CONTROL_COORDINATOR_REFLECTION_H_

#include <string>

#include "proto/reflection.pb.h"

namespace whale::control {

// For health checks, which may also ask for Control. `name`: with its package.
bool IsServedService(const std::string& name);

grpc::reflection::v1alpha::ServerReflectionResponse Reflect(
    const grpc::reflection::v1alpha::ServerReflectionRequest& request);

}  // namespace whale::control

#endif  // WHALE_CONTROL_COORDINATOR_REFLECTION_H_
