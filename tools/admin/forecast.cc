#include "tools/admin/forecast.h"

#include "daemon/status/status_json.h"
#include "tools/admin/admin_common.h"
#include "tools/base/output.h"
#include "tools/options/program.h"

namespace whale::tools {

void AddForecastFlags(Options* options, ForecastFlags* flags) {
  options->AddFlag("dry-run", &flags->dry_run,
                   "only say what the capacity would be; change nothing");
  options->AddFlag("json", &flags->json, "with --dry-run: print JSON");
}

absl::Status PrintForecast(const proto::ForecastRequest& request,
                           const ForecastFlags& flags, absl::Duration timeout,
                           control::ClusterClient& client) {
  const auto reply = client.Call<control::admin::Forecast>(request, timeout);
  if (!flags.dry_run) {
    // The request would wait as long in vain.
    if (absl::IsDeadlineExceeded(reply.status()) ||
        absl::IsUnavailable(reply.status())) {
      return reply.status();
    }
    if (reply.ok()) Print(reply->message() + "\n");
    return absl::OkStatus();
  }
  if (!reply.ok()) return reply.status();
  if (reply->has_reply() && !flags.json) {
    PrintWarnings(reply->reply());
    Print(reply->reply().message() + "\n");
  }
  Print(flags.json ? daemon::ForecastJson(*reply)
                   : reply->message() + "\ndry run: nothing was changed\n");
  return absl::OkStatus();
}

}  // namespace whale::tools
