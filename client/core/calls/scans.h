// Runs ordered scans.
#ifndef WHALE_CLIENT_CORE_CALLS_SCANS_H_
#define WHALE_CLIENT_CORE_CALLS_SCANS_H_

#include <cstdint>

#include "client/core/calls/submitter.h"
#include "client/core/route/dispatcher.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/operations.h"
#include "whale/scan.h"

namespace whale::client {

// As Core::Scan.
void StartScan(const ClusterView* cluster, Operations* operations,
               Dispatcher* dispatcher, Submitter* submitter,
               const ScanOptions& options, int64_t timeout_ns, ScanDone&& done);

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_CALLS_SCANS_H_
