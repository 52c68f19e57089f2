// gRPC's health service and server reflection, for callers who may read.
//
// The versions that come with gRPC cannot ask for a token, so a coordinator has
// its own. As a generic service, this one also gets the calls of unknown
// methods, and replies UNIMPLEMENTED. Included by .cc files that use gRPC only.
//
// Thread-safety: any thread. Ownership: the guard outlives it, and it outlives
// the gRPC server.
#ifndef WHALE_CONTROL_COORDINATOR_STANDARD_SERVICES_H_
#define WHALE_CONTROL_COORDINATOR_STANDARD_SERVICES_H_

#include <grpcpp/generic/async_generic_service.h>

#include <memory>
#include <mutex>
#include <set>

#include "control/rpc/credentials.h"

namespace whale::control {

class StandardServices final : public grpc::CallbackGenericService {
 public:
  explicit StandardServices(const Guard* guard) : guard_(guard) {}

  // A coordinator is SERVING while it leads.
  void SetServing(bool serving);

  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* context) override;

 private:
  class HealthCall;

  bool serving() const;

  const Guard* const guard_;
  mutable std::mutex mutex_;
  bool serving_ = false;                           // guarded by mutex_
  std::set<std::shared_ptr<HealthCall>> watches_;  // guarded by mutex_
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_COORDINATOR_STANDARD_SERVICES_H_
