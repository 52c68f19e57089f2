#include "daemon/gateway/gateway_process.h"

#include <string.h>

#include <csignal>
#include <memory>
#include <string>
#include <string_view>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "common/status_macros.h"
#include "daemon/base/certificate_watch.h"
#include "daemon/base/signals.h"
#include "daemon/base/token_watch.h"
#include "daemon/base/version.h"
#include "daemon/gateway/gateway_http.h"
#include "daemon/host/host.h"

namespace whale::daemon {

namespace {

// Returns null if a signal asks to stop before the cluster answers.
absl::StatusOr<std::unique_ptr<gateway::Gateway>> StartGatewayWhenReady(
    const gateway::GatewayOptions& options) {
  auto gateway = gateway::Gateway::Start(options);
  while (absl::IsUnavailable(gateway.status())) {
    Log(LogLevel::kWarning, "waiting for the cluster",
        {{"why", std::string(gateway.status().message())}});
    if (AsksToStop(WaitForSignal(absl::Seconds(1)))) return nullptr;
    gateway = gateway::Gateway::Start(options);
  }
  return gateway;
}

// Returns the signal that ends the process, or 0 if the cluster was replaced.
// `served` has the certificate that clients see, and is null without TLS.
int WaitWhileGatewayServes(const gateway::Gateway& gateway,
                           CertificateWatch* served) {
  const auto& sentinel = gateway.facts().sentinel;
  while (!gateway.is_cluster_replaced()) {
    // A gateway learns its own entry in --sentinel-peers by asking all of them.
    for (const gateway::Peer& peer : sentinel.view().peers) {
      if (served != nullptr && peer.report.id == sentinel.id) {
        served->ServesAt({}, {peer.listed.Text()});
      }
    }
    const int signal = WaitForSignal(absl::Milliseconds(250));
    if (signal == SIGHUP) {
      ReopenLog();
    } else if (AsksToStop(signal)) {
      return signal;
    }
  }
  return 0;
}

void LogForGateway(gateway::Severity severity, std::string_view event,
                   const std::string& text) {
  constexpr LogLevel kLevels[] = {LogLevel::kDebug, LogLevel::kInfo,
                                  LogLevel::kWarning};
  Log(kLevels[static_cast<size_t>(severity)], event, {{"text", text}});
}

}  // namespace

absl::Status RunGateway(const gateway::GatewayOptions& options,
                        const HostPort& metrics, const LogOptions& log) {
  WHALE_RETURN_IF_ERROR(StartLogging(log, "redis gateway"));
  const absl::Cleanup finish_logging = &FinishLogging;
  BlockSignals();
  RaiseOpenFileLimit();
  WHALE_ASSIGN_OR_RETURN(
      const auto certificates,
      CertificateWatch::Start(
          {.ca = options.cluster.tls_ca_file,
           .certificate = options.cluster.tls_certificate_file,
           .key = options.cluster.tls_key_file}));
  if (options.tls) {
    // Only the host matters, and the flag may leave out the port.
    const HostPort advertised{options.sentinel.advertised.host, 1};
    certificates->ServesAt({advertised.Text()}, {options.listen.Text()});
    if (options.also_on_ipv6_loopback) certificates->ServesAt({}, {"[::1]:0"});
  }
  const TokenWatch tokens(options.token_source);
  gateway::GatewayOptions with_version = options;
  with_version.version = Version();
  with_version.log = &LogForGateway;
  with_version.probes_always |= metrics.port != 0;
  GatewayHttp http(certificates.get(), &tokens);
  WHALE_RETURN_IF_ERROR(http.Listen(metrics));
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const std::unique_ptr<gateway::Gateway> gateway,
                           StartGatewayWhenReady(with_version));
    if (gateway == nullptr) return absl::OkStatus();
    http.Show(&gateway->facts());
    Log(LogLevel::kInfo, "serving",
        {{"address", options.listen.Text()},
         {"cluster", absl::StrJoin(options.cluster.coordinators, ",")},
         {"version", VersionText()}});
    const std::string& groups = gateway->facts().groups;
    Log(LogLevel::kInfo,
        "commands, MULTI, WATCH and scripts are atomic within a group of keys",
        {{"group", groups.empty() ? "one key, a {tag} with --key-tags, or all "
                                    "keys of a cluster with one shard"
                                  : groups},
         {"several_groups",
          options.refuses_cross_group ? "refused" : "not atomic"}});
    const int signal = WaitWhileGatewayServes(
        *gateway, options.tls ? certificates.get() : nullptr);
    if (signal != 0) {
      Log(LogLevel::kInfo, "stopping", {{"signal", strsignal(signal)}});
    } else {
      Log(LogLevel::kWarning, "restarting",
          {{"why",
            "the coordinator now serves another cluster, or an earlier state "
            "of this one"}});
    }
    gateway->Stop();
    http.Show(nullptr);
    if (signal != 0) return absl::OkStatus();
  }
}

}  // namespace whale::daemon
