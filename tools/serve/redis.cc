// whale redis: serves clients of Redis.
#include <memory>
#include <string>
#include <string_view>

#include "absl/strings/ascii.h"
#include "common/status_macros.h"
#include "daemon/gateway/gateway_process.h"
#include "tools/base/output.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/options/security_flags.h"
#include "tools/options/serve_flags.h"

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
  if (!flags.gateway.socket_group.empty() &&
      options.HasArgument("--socket-group") &&
      (cluster.allow_plaintext || !cluster.token.empty())) {
    warn("--socket-group has no effect with a token or --allow-plaintext");
  }
}

int RunRedis(RedisFlags* flags, const Options& options) {
  if (flags->gateway.script_timeout == absl::ZeroDuration()) {
    return PrintError(absl::InvalidArgumentError(
        "--script-timeout 0 would end every script at once; for no practical "
        "limit, give a long time such as 24h"));
  }
  const auto security = ClientSecurityOf(flags->cluster.security);
  if (!security.ok()) return PrintError(security.status());
  flags->cluster.security.token_file.clear();  // a pipe can be read only once
  auto cluster = ClientOptionsOf(flags->cluster);
  if (!cluster.ok()) return PrintError(cluster.status());
  flags->gateway.cluster = *std::move(cluster);
  flags->gateway.cluster.token = security->token;
  flags->gateway.cluster.primary_reads = flags->primary_reads;
  flags->gateway.token_source = security->token_source;
  // Both are addresses of `localhost`, and some clients try only the first.
  flags->gateway.also_on_ipv6_loopback = !options.Given("host");
  // Then the first client that asks gets a true reply.
  flags->gateway.probes_always =
      options.Given("sentinel-name") || options.Given("sentinel-advertise") ||
      options.Given("sentinel-peers") || flags->gateway.sentinel.port != 0;
  WarnOfIdleFlags(*flags, options);
  const absl::Status status =
      daemon::RunGateway(flags->gateway, flags->metrics, flags->log);
  return status.ok() ? kExitOk : PrintError(status);
}

// A flag with two values. The present value of `is_second` is the default.
void AddChoice(Options* options, const char* name, const std::string& first,
               const std::string& second, bool* is_second, const char* help) {
  options->Add(
      name, "TEXT", *is_second ? second : first, help,
      [=](std::string_view text) {
        const std::string word = absl::AsciiStrToLower(std::string(text));
        if (word != first && word != second) {
          return absl::InvalidArgumentError("give " + first + " or " + second);
        }
        *is_second = word == second;
        return absl::OkStatus();
      });
}

void AddSentinelFlags(Options* options, gateway::SentinelOptions* sentinel) {
  const Options::Section section(options, "Sentinel");
  options->Add("sentinel-name", "TEXT", sentinel->name,
               "the master's name for Sentinel clients",
               [sentinel](std::string_view text) {
                 if (!gateway::IsMasterName(text)) {
                   return absl::InvalidArgumentError(
                       "give 1 to 128 printable characters without spaces");
                 }
                 sentinel->name = text;
                 return absl::OkStatus();
               });
  options->Add("sentinel-advertise", "HOST[:PORT]", "",
               "address that Sentinel clients get as the master's; default: "
               "its entry in --sentinel-peers, or the one at which they have "
               "reached this gateway",
               [sentinel](std::string_view text) -> absl::Status {
                 const absl::StatusOr<std::string> host = ParseHost(text);
                 sentinel->advertised = {host.value_or(""), 0};
                 if (host.ok() || text.empty()) return absl::OkStatus();
                 WHALE_ASSIGN_OR_RETURN(sentinel->advertised,
                                        ParseHostPort(text));
                 return absl::OkStatus();
               });
  options->Add("sentinel-peers", "HOST:PORT[,..]", "",
               "all gateways, each with its --port; they then name the same "
               "master to a client, and each other as sentinels",
               [sentinel](std::string_view text) -> absl::Status {
                 sentinel->peers.clear();
                 for (const std::string& part : ParseList(text)) {
                   WHALE_ASSIGN_OR_RETURN(const HostPort peer,
                                          ParseHostPort(part));
                   sentinel->peers.push_back(peer);
                 }
                 return absl::OkStatus();
               });
  options->AddCount("sentinel-port", &sentinel->port,
                    "a second port, usually 26379, for libraries that require "
                    "a sentinel which serves no keys; 0: none");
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
  options.AddHost("host", &gateway.listen.host,
                  "address to listen on; if not given, also ::1");
  options.AddCount("port", &gateway.listen.port, "port to listen on", 1);
  options.AddFlag("tls", &gateway.tls,
                  "clients connect with TLS, and certificates that --tls-ca "
                  "has signed");
  options.AddFlag("no-client-cert", &gateway.waives_client_certificates,
                  "with --tls, clients need only a token, and no certificate");
  options.AddCount("threads", &gateway.threads, "threads that serve clients", 1,
                   64);
  options.AddCount("max-clients", &gateway.max_clients,
                   "max connections; further ones are refused", 1);
  options.AddFlag("allow-flush", &gateway.allow_flush,
                  "clients that may write may also delete all keys at once "
                  "(FLUSHALL, FLUSHDB)");
  AddChoice(&options, "cross-group", "allow", "refuse",
            &gateway.refuses_cross_group,
            "for commands and transactions that cannot be atomic, such as "
            "those on several groups of keys: "
            "refuse replies CROSSSLOT, allow runs them without atomicity");
  AddChoice(&options, "pipeline-order", "connection", "group",
            &gateway.orders_by_group,
            "a command keeps its place among all commands of its connection, "
            "or only among those of its group of keys, which is faster with "
            "several shards");
  options.AddCount(
      "bulk-multi", &gateway.bulk_multi,
      "a MULTI of N commands or more that cannot be atomic keeps only the "
      "order of each group, and its last write waits for all others; 0: never");
  options.AddFlag("no-merge-writes", &gateway.keeps_writes_apart,
                  "store each write by itself, so that watches see every value "
                  "of a hot key; this slows such keys down");
  options.AddFlag("primary-reads", &flags->primary_reads,
                  "send all reads to the primaries; else a gateway may prefer "
                  "a nearer or less busy replica");
  options.AddFlag("plain-tryagain", &gateway.has_plain_tryagain,
                  "never reply TRYAGAIN_ALONE; go-redis may then repeat the "
                  "writes of a pipeline");
  options.AddFlag("share-scripts", &gateway.shares_scripts,
                  "SCRIPT LOAD also stores the script in the cluster, for all "
                  "gateways with this flag");
  options.AddDuration(
      "script-timeout", &gateway.script_timeout,
      "CPU time after which a Lua script is ended, with nothing written");
  options.AddDuration("slowlog-threshold", &gateway.slowlog_threshold,
                      "SLOWLOG records commands that take at least this long");
  options.AddHost("metrics-host", &flags->metrics.host,
                  "address of /metrics, /healthz, /readyz");
  options.AddCount("metrics-port", &flags->metrics.port,
                   "port of /metrics, /healthz, /readyz; 0: none");
  options.AddBytes("buffer-bytes", &gateway.worker.buffer_bytes,
                   "memory for requests, replies and fetched values; commands "
                   "wait for it, and slow clients wait only among themselves; "
                   "if unread replies fill it, slow clients are disconnected "
                   "first, beginning with the one that has the most");
  options.AddDuration(
      "stall-timeout", &gateway.worker.stall_timeout,
      "a client that does not read its replies for this time is disconnected");
  AddSentinelFlags(&options, &gateway.sentinel);
  AddSocketGroupFlag(&options, &gateway.socket_group);
  AddClusterFlags(&options, &flags->cluster);
  AddLogFlags(&options, &flags->log);
  command.run = [flags, &options] { return RunRedis(flags.get(), options); };
}

}  // namespace whale::tools
