// The table of the calls of the service Admin, from which ClusterClient and the
// coordinator's AdminService are both made.
//
// A new call needs its rpc in proto/control.proto, a handler, a row here, and
// an expectation in tests/process/admin_roles_test.py.
#ifndef WHALE_CONTROL_RPC_ADMIN_CALLS_H_
#define WHALE_CONTROL_RPC_ADMIN_CALLS_H_

#include "proto/control.pb.h"

// A row has the call's name, its request, its reply, the role that the caller
// needs, and its handler. CoordinatorLoop::Serve lists the kinds of handlers.
// Only the coordinator expands the last two columns, so clients do not depend
// on its code.
//
// The store recognizes a retry by a digest that includes the call's name. If a
// name changed, a retry across an upgrade would be refused.
#define WHALE_ADMIN_CALLS(ROW)                                                \
  ROW(AddServer, ServerRequest, AdminReply, kAdmin, PlanAddServer)            \
  ROW(RemoveServer, ServerRequest, AdminReply, kAdmin, PlanRemoveServer)      \
  ROW(ReplaceServer, ReplaceServerRequest, AdminReply, kAdmin,                \
      PlanReplaceServer)                                                      \
  ROW(Drain, ServerRequest, AdminReply, kAdmin, PlanDrain)                    \
  ROW(StartMaintenance, ServerRequest, AdminReply, kAdmin,                    \
      PlanStartMaintenance)                                                   \
  ROW(EndMaintenance, ServerRequest, AdminReply, kAdmin, PlanEndMaintenance)  \
  ROW(CancelPlan, CancelPlanRequest, AdminReply, kAdmin, PlanCancel)          \
  ROW(SetChain, SetChainRequest, AdminReply, kAdmin, PlanChain)               \
  ROW(TrustStore, TrustStoreRequest, AdminReply, kAdmin, PlanTrustStore)      \
  ROW(MoveShard, MoveShardRequest, AdminReply, kAdmin,                        \
      &CoordinatorCore::MoveShard)                                            \
  ROW(Balance, BalanceRequest, AdminReply, kAdmin, &CoordinatorCore::Balance) \
  ROW(Split, SplitRequest, AdminReply, kAdmin, &CoordinatorCore::Split)       \
  ROW(DeclareLost, DeclareLostRequest, AdminReply, kAdmin,                    \
      &CoordinatorCore::DeclareLost)                                          \
  ROW(ChooseBranch, ChooseBranchRequest, AdminReply, kAdmin,                  \
      &CoordinatorCore::ChooseBranch)                                         \
  ROW(RotateKey, RotateKeyRequest, AdminReply, kAdmin,                        \
      &CoordinatorCore::RotateKey)                                            \
  ROW(DismissStrays, DismissStraysRequest, AdminReply, kAdmin,                \
      DismissStraysOf)                                                        \
  ROW(CheckPlan, CheckPlanRequest, PlanProgress, kReadOnly,                   \
      &CoordinatorCore::CheckPlan)                                            \
  ROW(Forecast, ForecastRequest, ForecastReply, kAdmin,                       \
      &CoordinatorCore::Forecast)                                             \
  ROW(SetPolicy, SetPolicyRequest, AdminReply, kAdmin,                        \
      &CoordinatorLoop::SetPolicy)                                            \
  ROW(UpdatePolicy, SetPolicyRequest, AdminReply, kAdmin,                     \
      &CoordinatorLoop::SetPolicy)                                            \
  ROW(SetReplicas, SetReplicasRequest, AdminReply, kAdmin,                    \
      &CoordinatorLoop::SetReplicas)                                          \
  ROW(RaiseVersion, RaiseVersionRequest, AdminReply, kAdmin,                  \
      &CoordinatorLoop::RaiseVersion)                                         \
  ROW(Recover, RecoverRequest, RecoverReply, kAdmin, &CoordinatorLoop::Recover)

// Each call has a type of its name, such as admin::Drain.
namespace whale::control::admin {

#define WHALE_ADMIN_TYPE(Name, RequestType, ReplyType, ...) \
  struct Name {                                             \
    using Request = proto::RequestType;                     \
    using Reply = proto::ReplyType;                         \
    static constexpr char kName[] = #Name;                  \
  };
WHALE_ADMIN_CALLS(WHALE_ADMIN_TYPE)
#undef WHALE_ADMIN_TYPE

}  // namespace whale::control::admin

#endif  // WHALE_CONTROL_RPC_ADMIN_CALLS_H_
