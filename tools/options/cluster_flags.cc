#include "tools/options/cluster_flags.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/base/operator_mode.h"
#include "client/sdk/grpc_use.h"
#include "client/sdk/sdk_connect.h"
#include "common/status_macros.h"
#include "control/rpc/unanswered.h"
#include "tools/options/choice.h"

namespace whale::tools {
namespace {

absl::Status SetDurability(std::string_view text, Durability* durability) {
  if (text == "committed") {
    *durability = Durability::kCommitted;
  } else if (text == "replicated") {
    *durability = Durability::kReplicated;
  } else {
    return absl::InvalidArgumentError(absl::StrCat(
        "\"", std::string(text), "\" is neither committed nor replicated"));
  }
  return absl::OkStatus();
}

absl::Status SetConsistency(std::string_view text, Consistency* consistency) {
  if (text == "linearizable") {
    *consistency = Consistency::kLinearizable;
  } else if (text == "session") {
    *consistency = Consistency::kSession;
  } else if (text == "stale") {
    *consistency = Consistency::kStale;
  } else {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", std::string(text),
                     "\" is none of linearizable, session and stale"));
  }
  return absl::OkStatus();
}

// Keeps gRPC running until a short command exits. It sleeps for milliseconds
// when its last channel closes, and would start again for the next client. With
// TLS, the next client can also use the same connection.
void KeepGrpcRunning(const std::vector<std::string>& addresses,
                     const control::ClientSecurity& security) {
  struct Kept {
    client::GrpcUse grpc;
    control::ClusterClient coordinators;  // is never called
  };
  if (!client::is_operator_process) return;
  // Volatile, so that a leak checker finds the pointer.
  [[maybe_unused]] static const Kept* volatile const kept = new Kept{
      .coordinators = control::ClusterClient(
          addresses, security, control::ClusterClient::Tries::kOneRound)};
}

}  // namespace

void AddCoordinatorsFlag(Options* options, std::vector<std::string>* cluster) {
  const Options::Section section(options, "Connection");
  options->AddAddresses("cluster", cluster, "coordinators of the cluster");
}

void AddClusterFlags(Options* options, ClusterFlags* flags) {
  const Options::Section section(options, "Connection");
  AddCoordinatorsFlag(options, &flags->cluster);
  options->AddDuration("timeout", &flags->timeout,
                       "time for one operation, retries included");
  AddChoice(
      options, "fabric", &flags->fabric,
      "network to the servers: shm, tcp, verbs, or auto for the one that they "
      "offer");
  options->AddString("verbs", &flags->verbs,
                     "RDMA settings that override the automatic choice, e.g. "
                     "device=mlx5_0,gid-index=3");
  options->IgnoredIf({"verbs"}, "--fabric names another network", [flags] {
    return flags->fabric == "shm" || flags->fabric == "tcp";
  });
  AddSecurityFlags(options, &flags->security);
}

absl::StatusOr<ClientOptions> ClientOptionsOf(const ClusterFlags& flags) {
  ClientOptions options;
  options.coordinators = flags.cluster;
  options.timeout = flags.timeout;
  options.fabric = flags.fabric;
  options.verbs = flags.verbs;
  WHALE_ASSIGN_OR_RETURN(const control::ClientSecurity security,
                         ClientSecurityOf(flags.security));
  options.tls_ca_file = security.tls.ca;
  options.tls_certificate_file = security.tls.certificate;
  options.tls_key_file = security.tls.key;
  // A pipe has been read, and cannot be read again.
  std::error_code ignored;
  if (std::filesystem::is_regular_file(flags.security.token_file, ignored)) {
    options.token_file = flags.security.token_file;
  } else {
    options.token = security.token;
  }
  options.allow_plaintext = security.allow_plaintext;
  return options;
}

absl::StatusOr<std::unique_ptr<Client>> ConnectTo(const ClusterFlags& flags,
                                                  uint64_t min_buffer_bytes) {
  WHALE_ASSIGN_OR_RETURN(ClientOptions options, ClientOptionsOf(flags));
  options.buffer_bytes = std::max(options.buffer_bytes, min_buffer_bytes);
  auto client = Client::Connect(options);
  if (!client.ok()) return WithCure(client.status());
  KeepGrpcRunning(options.coordinators, client::SecurityOf(options));
  return client;
}

absl::StatusOr<std::unique_ptr<control::ClusterClient>> OpenCoordinators(
    const std::vector<std::string>& addresses, const SecurityFlags& security) {
  WHALE_ASSIGN_OR_RETURN(const control::ClientSecurity own,
                         ClientSecurityOf(security));
  return std::make_unique<control::ClusterClient>(addresses, own);
}

absl::Status WithCure(const absl::Status& status) {
  if (!absl::IsUnavailable(status) || !control::IsUnanswered(status) ||
      absl::StrContains(status.message(), "certificate") ||
      absl::StrContains(status.message(), "TLS")) {
    return status;
  }
  return absl::UnavailableError(
      absl::StrCat(status.message(),
                   "; is the cluster running there? Start one with whale dev, "
                   "or name another with --cluster"));
}

void AddDurabilityFlag(Options* options, WriteOptions* write) {
  options->Add("durability", "LEVEL", "committed",
               "committed: acknowledge once the write is committed; "
               "replicated: once every replica has the value",
               [write](std::string_view text) {
                 return SetDurability(absl::AsciiStrToLower(std::string(text)),
                                      &write->durability);
               });
}

void AddLifetimeFlags(Options* options, WriteOptions* write) {
  options->Add("ttl", "TIME", "none",
               "the key expires after this time, such as 250ms, 10s or 24h",
               [write](std::string_view text) {
                 if (text == "none") return absl::OkStatus();
                 const auto lifetime = ParseDuration(text);
                 if (lifetime.ok()) write->lifetime = *lifetime;
                 return lifetime.status();
               });
  options->AddFlag("keep-ttl", &write->keep_lifetime, "the key keeps its TTL");
}

void AddReadFlags(Options* options, ReadOptions* read) {
  options->Add("consistency", "LEVEL", "linearizable",
               "guarantee of a read: linearizable, session or stale",
               [read](std::string_view text) {
                 return SetConsistency(absl::AsciiStrToLower(std::string(text)),
                                       &read->consistency);
               });
  options->AddFlag("any-replica", &read->any_replica,
                   "spread reads over the replicas");
  options->AddCount("replica", &read->replica,
                    "read at this server only; 0: at any server that serves");
  options->IgnoredIf({"any-replica"}, "--replica names one",
                     [read] { return read->replica != 0; });
}

}  // namespace whale::tools
