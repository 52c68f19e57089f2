// Calls to the coordinator, for clients and operators.
//
// Each call tries the addresses in turn, beginning with the one that answered
// last or that another one names as the leader, and again with growing,
// jittered pauses, as long as coordinators cannot be reached or say
// kUnavailable and the deadline permits.
//
// Thread-safety: all functions from any thread. Errors of all calls:
// kUnavailable: no coordinator answered, or the cluster cannot; nothing
// happened that matters; kDeadlineExceeded: it did not answer in time;
// kCancelled: after Cancel; kUnauthenticated, kPermissionDenied: the token;
// kInvalidArgument: the certificates' files; else what the coordinator says.
#ifndef WHALE_CONTROL_RPC_CLUSTER_CLIENT_H_
#define WHALE_CONTROL_RPC_CLUSTER_CLIENT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "control/rpc/admin_calls.h"
#include "control/rpc/security.h"
#include "proto/control.pb.h"

namespace whale::control {

class ClusterClient {
 public:
  // kOneRound: a call tries each coordinator once, and the caller pauses.
  enum class Tries : uint8_t { kUntilTimeout, kOneRound };

  // If `security` is wrong, every call returns the error.
  explicit ClusterClient(const std::vector<std::string>& coordinators,
                         const ClientSecurity& security = {},
                         Tries tries = Tries::kUntilTimeout);
  ~ClusterClient();

  // A map whose version is not `known_version`, or after `wait` the same.
  absl::StatusOr<proto::ClusterMap> GetMap(uint64_t known_version,
                                           absl::Duration wait,
                                           absl::Duration timeout);
  absl::StatusOr<proto::TicketReply> GetTicket(
      const proto::GetTicketRequest& request, absl::Duration timeout);
  absl::StatusOr<proto::ClusterStatus> GetStatus(absl::Duration timeout);
  absl::Status ReportGateway(const proto::GatewayReport& report,
                             absl::Duration timeout);

  // The next change requires this revision of the plan, and each later one that
  // which the one before has left. 0: none does. The error of a change has the
  // coordinator's reason (proto/refusal.h).
  void RequireRevision(uint64_t revision);

  // Makes a call of admin_calls.h, as in Call<admin::Drain>(request, timeout).
  // A policy that names `fields` is always sent as UpdatePolicy.
  template <typename Method>
  absl::StatusOr<typename Method::Reply> Call(const Method::Request& request,
                                              absl::Duration timeout);

  // Ends all calls, those under way and those to come.
  void Cancel();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_CLUSTER_CLIENT_H_
