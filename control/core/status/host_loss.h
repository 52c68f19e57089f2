// Whether the cluster goes on by itself, with all its data, if any one host is
// lost now.
//
// Thread-safety: a pure function.
#ifndef WHALE_CONTROL_CORE_STATUS_HOST_LOSS_H_
#define WHALE_CONTROL_CORE_STATUS_HOST_LOSS_H_

#include "control/core/status/leader_loss.h"
#include "proto/control.pb.h"

namespace whale::control {

LiveReports ReportsOfLiveServers(const proto::ClusterStatus& status);

// Completes `status->control_plane`, and adds its warnings. REQUIRES: it lists
// what the store knows of coordinators and members, and the status has its map
// and reports.
void JudgeHostLoss(proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_HOST_LOSS_H_
