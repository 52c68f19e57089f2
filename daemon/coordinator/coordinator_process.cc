#include "daemon/coordinator/coordinator_process.h"

#include <string.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/status_macros.h"
#include "control/coordinator/coordinator_server.h"
#include "control/rpc/repeater.h"
#include "daemon/base/certificate_watch.h"
#include "daemon/base/http_endpoint.h"
#include "daemon/base/log_metrics.h"
#include "daemon/base/signals.h"
#include "daemon/base/token_watch.h"
#include "daemon/base/version.h"
#include "daemon/coordinator/caller_log.h"
#include "daemon/coordinator/host_services_watch.h"
#include "daemon/host/host.h"
#include "daemon/host/net.h"
#include "daemon/status/backup_metrics.h"
#include "daemon/status/coordinator_metrics.h"
#include "daemon/status/coordinator_page.h"

namespace whale::daemon {
namespace {

constexpr absl::Duration kStatusTimeout = absl::Seconds(1);

// One line for each change of configuration that is over.
void LogChange(const control::ChangeRecord& record) {
  const auto number = [](uint64_t value) { return absl::StrCat(value); };
  const auto servers = [](const std::vector<uint32_t>& ids) {
    return absl::StrJoin(ids, ",");
  };
  std::string steps;
  for (size_t i = 0; i < control::kChangeSteps; ++i) {
    absl::StrAppend(&steps, i == 0 ? "" : " ",
                    std::string(control::kChangeStepNames[i]), ":",
                    record.step_ns[i] / 1000);
  }
  Log(LogLevel::kInfo,
      record.abandoned ? "change given up, begins again" : "change",
      {{"shard", number(record.shard)},
       {"epoch", number(record.epoch)},
       {"reason", record.reason},
       {"members", servers(record.members)},
       {"joined", servers(record.joined)},
       {"left_out", servers(record.left_out)},
       {"committed", number(record.committed)},
       {"start", number(record.start)},
       {"us", number(record.TotalNs() / 1000)},
       {"steps_us", steps}});
  if (record.abandoned || record.cause == control::Cause::kNone) return;
  Log(LogLevel::kInfo, "failover",
      {{"shard", number(record.shard)},
       {"cause", control::CauseName(record.cause)},
       {"evidence", record.evidence.empty() ? record.reason : record.evidence},
       {"us", number(record.FailoverNs() / 1000)}});
}

void WarnOfUnusedFlags(const CoordinatorOptions& options) {
  const auto warn = [&](const std::string& flag, bool is_unused,
                        const std::string& why) {
    if (!is_unused || !options.given_flags.contains(flag)) return;
    Log(LogLevel::kWarning, absl::StrCat("--", flag, " ", why));
  };
  const control::ClusterOptions& cluster = options.cluster;
  warn("http-host", options.http.port == 0,
       "has no effect without --http-port");
  warn("advertise", options.store.starts_with("file:"),
       "has no effect with a store that has only one coordinator");
  warn("service-account", !options.store.starts_with("kubernetes:"),
       "has no effect without --store kubernetes:NAME");
  warn("mirrors", cluster.mirrors >= cluster.replicas,
       absl::StrCat("counts as ", cluster.replicas - 1,
                    ", because --replicas is ", cluster.replicas));
}

HttpResponse Metrics(control::CoordinatorServer& server,
                     const CoordinatorMetrics& metrics,
                     const CertificateWatch& certificates,
                     const TokenWatch& tokens,
                     const std::string& backup_record) {
  return {.content_type = "text/plain; version=0.0.4; charset=utf-8",
          .body = metrics.Text(server.Status(kStatusTimeout)) +
                  certificates.Metrics() + tokens.Metrics() + LogMetricsText() +
                  BackupMetricsOfFile(backup_record)};
}

// Alive, whether it leads or stands by.
HttpResponse Health(control::CoordinatorServer& server) {
  const auto status = server.Status(kStatusTimeout);
  if (absl::IsDeadlineExceeded(status.status())) {
    return {.status = 503, .body = "the coordinator's loop hangs\n"};
  }
  return {.body = "ok\n"};
}

// Leads, and all shards serve.
HttpResponse Readiness(control::CoordinatorServer& server) {
  const auto status = server.Status(kStatusTimeout);
  const std::string why_not = status.ok()
                                  ? WhyNotReady(*status)
                                  : std::string(status.status().message());
  if (why_not.empty()) return {.body = "ok\n"};
  return {.status = 503, .body = why_not + "\n"};
}

absl::StatusOr<std::unique_ptr<HttpEndpoint>> StartHttp(
    const HostPort& address, control::CoordinatorServer* server,
    const CoordinatorMetrics* metrics, const CertificateWatch* certificates,
    const TokenWatch* tokens, const std::string& backup_record) {
  if (address.port == 0) return nullptr;
  std::map<std::string, HttpHandler> handlers = PageFileHandlers();
  handlers["/metrics"] = [=] {
    return Metrics(*server, *metrics, *certificates, *tokens, backup_record);
  };
  handlers["/healthz"] = [=] { return Health(*server); };
  handlers["/readyz"] = [=] { return Readiness(*server); };
  handlers["/status.json"] = [=] {
    return StatusResponse(server->Status(kStatusTimeout),
                          {.leader = server->leader(),
                           .leader_http_port = server->LeaderHttpPort(),
                           .store_fails = server->StoreFails()});
  };
  return HttpEndpoint::Start(address, std::move(handlers));
}

}  // namespace

absl::Status RunCoordinator(const CoordinatorOptions& options) {
  WHALE_RETURN_IF_ERROR(StartLogging(options.log, "coordinator"));
  const absl::Cleanup finish_logging = &FinishLogging;
  WarnOfUnusedFlags(options);
  WHALE_RETURN_IF_ERROR(CheckPortIsFree(options.listen));
  BlockSignals();
  RaiseOpenFileLimit();
  WHALE_ASSIGN_OR_RETURN(const auto certificates,
                         CertificateWatch::Start(options.security.tls));
  certificates->ServesAt({options.advertise}, {options.listen.Text()});
  control::ServerSecurity security = options.security;
  if (!security.tokens_file.empty()) {
    WHALE_ASSIGN_OR_RETURN(
        security.token_source,
        control::TokenSource::Open(control::TokenSource::Kind::kList,
                                   security.tokens_file));
  }
  const TokenWatch tokens(security.token_source);
  HostServicesWatch services(&options);
  CoordinatorMetrics metrics;
  CallerLog callers;
  const control::Repeater periods(CallerLog::kPeriod,
                                  [&callers] { callers.EndPeriod(); });
  WHALE_ASSIGN_OR_RETURN(
      const auto server,
      control::CoordinatorServer::Start(
          {.listen = options.listen.Text(),
           .store = options.store,
           .store_prefix = options.store_prefix,
           .service_account = options.service_account,
           .advertise = options.advertise,
           .machine = options.machine.empty() ? MachineName() : options.machine,
           .http_port = options.http.port,
           .security = security,
           .store_tls = options.security.tls,
           .cluster = options.cluster,
           .given_flags = options.given_flags,
           .key_life = options.key_life,
           .form_wait = options.form_wait,
           .version = Version(),
           .file_troubles =
               [&] {
                 return std::vector{tokens.Trouble(), certificates->Trouble()};
               },
           .host_services = [&services] { return services.Current(); },
           .on_change =
               [&metrics](const control::ChangeRecord& record) {
                 metrics.Note(record);
                 LogChange(record);
               },
           .on_warning =
               [](const std::string& text) { Log(LogLevel::kWarning, text); },
           .on_call =
               [&callers](const control::CallRecord& record) {
                 callers.Add(record);
               },
           .on_failure = RequestStop}));
  WHALE_ASSIGN_OR_RETURN(
      auto http, StartHttp(options.http, server.get(), &metrics,
                           certificates.get(), &tokens, options.backup_record));
  Log(LogLevel::kInfo, "serving",
      {{"address", options.listen.Text()},
       {"store", options.store},
       {"page", http == nullptr
                    ? "none, because --http-port is not given"
                    : absl::StrCat("http://", options.http.Text(), "/")},
       {"version", VersionText()}});
  const int signal = WaitForStop(ReopenLog);
  if (const absl::Status failure = server->failure(); !failure.ok()) {
    Log(LogLevel::kError, "stopping",
        {{"why", std::string(failure.message())}});
  } else {
    Log(LogLevel::kInfo, "stopping", {{"signal", strsignal(signal)}});
  }
  http.reset();
  server->Stop();
  return server->failure();
}

}  // namespace whale::daemon
