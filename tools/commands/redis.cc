// whale redis: serves clients of Redis.
#include <memory>
#include <string>
#include <string_view>

#include "absl/strings/ascii.h"
#include "daemon/gateway_process.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/security_flags.h"
#include "tools/options/serve_flags.h"
#include "tools/program.h"

namespace whale::tools {
namespace {

struct RedisFlags {
  gateway::GatewayOptions gateway;
  HostPort metrics = {"127.0.0.1", 0};
  ClusterFlags cluster;
  bool primary_reads = false;
  daemon::LogOptions log;
};

void WarnOfIdleFlags(const RedisFlags& flags, const Options& options) {
  const auto warn = [](const std::string& text) {
    PrintNote("whale: warning: " + text);
  };
  if (options.Given("metrics-host") && flags.metrics.port == 0) {
    warn("--metrics-host has no effect without --metrics-port");
  }
  const ClientOptions& cluster = flags.gateway.cluster;
  if (options.Given("socket-group") && cluster.allow_plaintext &&
      cluster.token.empty()) {
    warn("--socket-group has no effect with --allow-plaintext and no token");
  }
  if (flags.gateway.script_timeout == absl::ZeroDuration()) {
    warn(
        "--script-timeout 0 ends every script at once; it is not \"no limit\"");
  }
}

int RunRedis(RedisFlags* flags, const Options& options) {
  const auto security = ClientSecurityOf(flags->cluster.security);
  if (!security.ok()) return PrintError(security.status());
  flags->cluster.security.token_file.clear();  // a pipe can be read only once
  auto cluster = ClientOptionsOf(flags->cluster);
  if (!cluster.ok()) return PrintError(cluster.status());
  flags->gateway.cluster = *std::move(cluster);
  flags->gateway.cluster.token = security->token;
  flags->gateway.cluster.primary_reads = flags->primary_reads;
  flags->gateway.token_source = security->token_source;
  WarnOfIdleFlags(*flags, options);
  const absl::Status status =
      daemon::RunGateway(flags->gateway, flags->metrics, flags->log);
  return status.ok() ? kExitOk : PrintError(status);
}

void AddCrossGroupFlag(Options* options, bool* refuses) {
  options->Add(
      "cross-group", "TEXT", "allow",
      "commands and transactions on several groups of keys are not atomic; "
      "allow runs and counts them, refuse replies CROSSSLOT",
      [refuses](std::string_view text) {
        const std::string word = absl::AsciiStrToLower(std::string(text));
        if (word != "allow" && word != "refuse") {
          return absl::InvalidArgumentError("give allow or refuse");
        }
        *refuses = word == "refuse";
        return absl::OkStatus();
      });
}

}  // namespace

void RegisterRedis(Program& program) {
  Command& command =
      program.Add("redis", "Runs a gateway for Redis clients",
                  "Redis clients can then use the cluster for strings, "
                  "hashes and sets. "
                  "docs/redis.md lists the commands. If the cluster has "
                  "tokens, clients give theirs as the password (AUTH).");
  auto flags = std::make_shared<RedisFlags>();
  gateway::GatewayOptions& gateway = flags->gateway;
  Options& options = command.options;
  options.AddHost("host", &gateway.listen.host, "address to listen on");
  options.AddCount("port", &gateway.listen.port, "port to listen on", 1);
  options.AddFlag("tls", &gateway.tls,
                  "clients connect with TLS, and certificates that --tls-ca "
                  "has signed");
  options.AddCount("threads", &gateway.threads, "threads that serve clients", 1,
                   64);
  options.AddCount("max-clients", &gateway.max_clients,
                   "max connections; further ones are refused", 1);
  options.AddFlag("allow-flush", &gateway.allow_flush,
                  "clients that may write may also delete all keys at once "
                  "(FLUSHALL, FLUSHDB)");
  AddCrossGroupFlag(&options, &gateway.refuses_cross_group);
  options.AddFlag("no-merge-writes", &gateway.keeps_writes_apart,
                  "store each write by itself, so that watches see every value "
                  "of a hot key; this slows such keys down");
  options.AddFlag("primary-reads", &flags->primary_reads,
                  "send all reads to the primaries; else, over TCP, a gateway "
                  "that mostly reads prefers one replica");
  options.AddDuration(
      "script-timeout", &gateway.script_timeout,
      "CPU time after which a Lua script is ended, with nothing written");
  options.AddDuration("slowlog-threshold", &gateway.slowlog_threshold,
                      "SLOWLOG records commands that take at least this long");
  options.AddHost("metrics-host", &flags->metrics.host, "address of /metrics");
  options.AddCount("metrics-port", &flags->metrics.port,
                   "port of /metrics; 0: none");
  options.AddBytes("buffer-bytes", &gateway.worker.buffer_bytes,
                   "memory for requests and replies; when it is full, the "
                   "client that holds the most is disconnected");
  options.AddDuration(
      "stall-timeout", &gateway.worker.stall_timeout,
      "a client that does not read its replies for this time is disconnected");
  AddSocketGroupFlag(&options, &gateway.socket_group);
  AddClusterFlags(&options, &flags->cluster);
  AddLogFlags(&options, &flags->log);
  command.run = [flags, &options] { return RunRedis(flags.get(), options); };
}

}  // namespace whale::tools
