// Says what a request of `whale admin` will bring before it is sent, and
// implements --dry-run.
#ifndef WHALE_TOOLS_ADMIN_FORECAST_H_
#define WHALE_TOOLS_ADMIN_FORECAST_H_

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "control/rpc/cluster_client.h"
#include "proto/control.pb.h"
#include "tools/options/options.h"

namespace whale::tools {

struct ForecastFlags {
  bool dry_run = false;
  bool json = false;
};

void AddForecastFlags(Options* options, ForecastFlags* flags);

// Errors: the coordinator is unreachable; in a dry run, all others, too.
// Otherwise these are silent: the request itself reports its errors.
absl::Status PrintForecast(const proto::ForecastRequest& request,
                           const ForecastFlags& flags, absl::Duration timeout,
                           control::ClusterClient& client);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_ADMIN_FORECAST_H_
