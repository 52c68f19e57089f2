#include "daemon/server/server_fabric.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/log_limit.h"
#include "common/processor.h"
#include "common/socket_address.h"
#include "common/status_macros.h"
#include "control/rpc/credentials.h"
#include "control/rpc/local_user.h"
#include "control/rpc/setup_exchange.h"
#include "daemon/base/logging.h"
#include "daemon/host/host.h"
#include "daemon/host/net.h"
#include "daemon/host/own_host.h"
#include "daemon/host/private_directory.h"
#include "pmem/peer_flush.h"
#include "pmem/pmem_domain.h"

namespace whale::daemon {
namespace {

// Returns true if peers must wait for the disk before what they have written is
// durable. A disk that may lag gets it without being asked.
bool AwaitsDisk(const pmem::PersistenceDomain& domain) {
  return domain.name() == "disk" && !domain.lags();
}

absl::StatusOr<fabric::ShmOptions> ListenOnShm(
    const std::string& run_dir, uint32_t server, const std::string& group,
    pmem::PersistenceDomain* domain) {
  WHALE_RETURN_IF_ERROR(MakeDirectory(run_dir));
  fabric::ShmOptions options;
  if (AwaitsDisk(*domain)) pmem::LetPeersFlush(domain, &options);
  if (!group.empty()) {
    WHALE_ASSIGN_OR_RETURN(options.socket_group, control::GroupByName(group));
    const std::string parent = std::filesystem::path(run_dir).parent_path();
    for (const std::string& directory : {parent, run_dir}) {
      WHALE_RETURN_IF_ERROR(LetGroupPass(directory, *options.socket_group));
    }
  }
  options.listen_path = absl::StrCat(run_dir, "/server-", server, ".sock");
  options.max_connections =
      std::min(ConnectionsFor(RaiseOpenFileLimit()), kMaxShmConnections);
  return options;
}

// `flag` is the one that names such an address.
absl::StatusOr<OwnHost> RequireOwnHost(const OwnHostQuery& query,
                                       std::string_view flag) {
  absl::StatusOr<OwnHost> own = FindOwnHost(query);
  if (own.ok()) return own;
  return absl::InvalidArgumentError(
      absl::StrCat("cannot reach a coordinator (", own.status().message(),
                   "); check --coordinator. To start before it can be reached, "
                   "name this machine's address: ",
                   std::string(flag), " HOST:PORT"));
}

bool HaveClientsTheirOwn(const std::string& fabric) {
  return fabric::ForClients(fabric) != fabric;
}

// Where the fabric tcp or the set-up of verbs listens, and what others are
// told.
struct TcpPlace {
  std::string listen;
  std::string advertise;
  std::string_view flag;  // that sets `listen`
  bool is_grpc = false;   // for which 0.0.0.0 includes IPv6
};

TcpPlace TcpPlaceOf(const FabricOptions& options) {
  if (HaveClientsTheirOwn(options.name)) {
    return {options.listen_clients, options.advertise_clients,
            "--fabric-listen-clients"};
  }
  return {options.listen, options.advertise, "--fabric-listen"};
}

// Fills in what was not given. In the result, `advertise` is HOST:PORT, or
// empty for the address listened on. Its port 0 stands for the port listened
// on.
absl::StatusOr<TcpPlace> WithDefaults(
    TcpPlace place, uint16_t port,
    const std::vector<std::string>& coordinators) {
  if (place.listen.empty()) {
    WHALE_ASSIGN_OR_RETURN(const OwnHost own,
                           RequireOwnHost({coordinators}, place.flag));
    place.listen = HostPort{own.listen, port}.Text();
  }
  WHALE_ASSIGN_OR_RETURN(const HostPort listen,
                         ParseHostPort(place.listen, /*least_port=*/0));
  if (!place.advertise.empty()) {
    const auto host = ParseHost(place.advertise);
    if (host.ok()) place.advertise = HostPort{*host, 0}.Text();
  } else if (IsWildcard(listen.host)) {
    const OwnHostQuery query{
        .coordinators = coordinators,
        .only_ipv4 = listen.host == "0.0.0.0" && !place.is_grpc};
    WHALE_ASSIGN_OR_RETURN(const OwnHost own,
                           RequireOwnHost(query, place.flag));
    place.advertise = HostPort{own.advertise, 0}.Text();
  }
  return place;
}

// Returns the IP at which peers set up verbs connections, if a flag decides it.
// Clients choose their NIC by the route to it.
std::string SetupIp(const FabricOptions& options,
                    const std::vector<std::string>& coordinators) {
  std::string address = options.listen;
  if (address.empty() && options.advertise.empty()) return "";
  const auto listen = ParseHostPort(address, /*least_port=*/0);
  if (!listen.ok() || IsWildcard(listen->host)) {
    const auto place = WithDefaults(
        {"[::]:0", options.ip.empty() ? options.advertise : options.ip, ""},
        /*port=*/0, coordinators);
    if (!place.ok()) return "";
    address = place->advertise;
  }
  const auto parsed = ParseHostPort(address, /*least_port=*/0);
  if (!parsed.ok()) return "";
  const auto resolved = ResolveAddress(*parsed);
  if (!resolved.ok()) return "";
  std::string ip = resolved->front().Numeric().host;
  if (!IsLoopbackHost(ip)) return ip;
  // Many hosts keep their own name on loopback.
  const auto own = FindOwnHost({coordinators});
  return own.ok() && !IsWildcard(own->listen) ? own->listen : "";
}

// `gid_host`: the address of the chosen GID, empty on InfiniBand.
absl::StatusOr<control::SetupExchangeOptions> ExchangeOptionsOf(
    const FabricOptions& options, const std::vector<std::string>& coordinators,
    const std::string& gid_host) {
  TcpPlace place{options.listen, options.advertise, "--fabric-listen",
                 /*is_grpc=*/true};
  if (place.listen.empty() && !gid_host.empty()) {
    if (absl::StartsWith(gid_host, "fe80:")) {
      return absl::InvalidArgumentError(absl::StrCat(
          "the best GID has the link-local address ", gid_host,
          "; give its network interface another one, or name an address of "
          "this machine: --fabric-listen HOST:PORT"));
    }
    place.listen = HostPort{gid_host, 0}.Text();
  }
  WHALE_ASSIGN_OR_RETURN(place, WithDefaults(place, /*port=*/0, coordinators));
  control::SetupExchangeOptions exchange{.listen_address = place.listen};
  if (place.advertise.empty()) return exchange;
  WHALE_ASSIGN_OR_RETURN(const HostPort told,
                         ParseHostPort(place.advertise, /*least_port=*/0));
  exchange.advertised_host = told.host;
  exchange.advertised_port = told.port;
  return exchange;
}

absl::StatusOr<fabric::TcpOptions> TcpOptionsOf(
    const FabricOptions& options, const std::vector<std::string>& coordinators,
    const control::ClientSecurity& security, pmem::PersistenceDomain* domain) {
  WHALE_ASSIGN_OR_RETURN(
      const TcpPlace place,
      WithDefaults(TcpPlaceOf(options), options.tcp_port, coordinators));
  fabric::TcpOptions tcp;
  tcp.listen_address = place.listen;
  tcp.advertised_address = place.advertise;
  WHALE_RETURN_IF_ERROR(control::CheckSecurity(security, tcp.listen_address));
  WHALE_ASSIGN_OR_RETURN(tcp.tls, control::TcpTlsOf(security.tls));
  tcp.allow_plaintext = security.allow_plaintext;
  tcp.max_connections = ConnectionsFor(RaiseOpenFileLimit());
  tcp.on_failed_handshake = [limit = std::make_shared<LogLimit>()](
                                const std::string& caller,
                                const std::string& why) {
    if (!limit->Admit(why)) return;
    Log(LogLevel::kWarning, "a TLS handshake has failed",
        {{"caller", caller}, {"why", why}});
  };
  if (domain->survives() == pmem::Survives::kPower)
    pmem::LetPeersFlush(domain, &tcp);
  return tcp;
}

// Tells the fabric how writes of peers become durable in this memory.
absl::Status SetMemory(pmem::PersistenceDomain* domain,
                       fabric::VerbsOptions* options) {
  fabric::FlushNeeds& flush = options->flush;
  flush.durable = domain->survives() == pmem::Survives::kPower;
  const auto* const dax = dynamic_cast<const pmem::PmemDomain*>(domain);
  flush.caches_are_durable = dax != nullptr && dax->caches_persist();
  pmem::LetPeersFlush(domain, options);
  if (!AwaitsDisk(*domain)) return absl::OkStatus();
  // No adapter writes to it.
  using fabric::FlushMethod;
  if (flush.insist.value_or(FlushMethod::kReceiverFlush) !=
      FlushMethod::kReceiverFlush) {
    return absl::InvalidArgumentError(
        "--verbs flush: only its server can write a pool of the domain disk to "
        "the disk; use flush=auto");
  }
  flush.insist = FlushMethod::kReceiverFlush;
  return absl::OkStatus();
}

}  // namespace

std::string FabricNamed(const std::string& name,
                        const std::vector<std::string>& coordinators) {
  if (name != "auto") return name;
  const bool one_machine =
      std::all_of(coordinators.begin(), coordinators.end(),
                  [](const std::string& coordinator) {
                    const auto address = ParseHostPort(coordinator);
                    return address.ok() && IsLoopbackHost(address->host);
                  });
  return one_machine ? "shm" : "tcp";
}

absl::Status CheckFabricAddress(const FabricOptions& options,
                                const std::vector<std::string>& coordinators) {
  if (fabric::ForClients(FabricNamed(options.name, coordinators)) != "tcp") {
    return absl::OkStatus();
  }
  WHALE_ASSIGN_OR_RETURN(
      const TcpPlace place,
      WithDefaults(TcpPlaceOf(options), options.tcp_port, coordinators));
  WHALE_ASSIGN_OR_RETURN(const HostPort listen,
                         ParseHostPort(place.listen, /*least_port=*/0));
  const absl::Status is_free = CheckPortIsFree(listen);
  if (is_free.ok()) return is_free;
  return {is_free.code(),
          absl::StrCat(is_free.message(), " (", std::string(place.flag), ")")};
}

absl::StatusOr<std::string> ClientAddress(const FabricOptions& options,
                                          const fabric::Opened& opened) {
  std::string address = opened.client_address;
  if (address.empty()) {
    if (options.advertise_clients.empty()) return "";
    if (opened.fabric->name() != "tcp") {
      return absl::InvalidArgumentError(absl::StrCat(
          "--fabric-advertise-clients is for clients over tcp, and this server "
          "uses ",
          std::string(opened.fabric->name()),
          ": omit it, or give --fabric tcp, shm+tcp or verbs+tcp"));
    }
    address = options.advertise_clients;
    if (const auto host = ParseHost(address); host.ok()) {
      WHALE_ASSIGN_OR_RETURN(const HostPort own,
                             ParseHostPort(opened.fabric->address()));
      address = HostPort{*host, own.port}.Text();
    }
  }
  WHALE_RETURN_IF_ERROR(ParseHostPort(address).status());
  Log(LogLevel::kInfo, "clients use another address", {{"address", address}});
  return address;
}

absl::StatusOr<fabric::Opened> OpenServerFabric(
    const FabricOptions& options, const std::string& run_dir, uint32_t server,
    const std::vector<std::string>& coordinators,
    const control::ClientSecurity& security, pmem::PersistenceDomain* domain,
    std::function<void(const absl::Status&)> on_failure) {
  fabric::OpenOptions open;
  open.name = FabricNamed(options.name, coordinators);
  if (!options.listen_clients.empty() && !HaveClientsTheirOwn(open.name)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--fabric-listen-clients is for clients with a fabric of their own, "
        "and this server uses ",
        open.name, " for all: omit it, or give --fabric shm+tcp or verbs+tcp"));
  }
  if (open.name != options.name) {
    Log(LogLevel::kInfo,
        open.name == "shm"
            ? "fabric auto: shm, because the coordinator is on loopback, which "
              "only this machine reaches"
            : "fabric auto: tcp, because the coordinator is not on loopback, "
              "so servers may be on several machines");
  }
  WHALE_ASSIGN_OR_RETURN(
      open.shm, ListenOnShm(run_dir, server, options.socket_group, domain));
  WHALE_ASSIGN_OR_RETURN(open.verbs, fabric::ParseVerbsOptions(options.verbs));
  WHALE_RETURN_IF_ERROR(SetMemory(domain, &open.verbs));
  if (open.name.starts_with("verbs")) {
    // Servers poll memory that a NIC writes (fabric/README.md).
    if (kIsArm) {
      return absl::UnimplementedError(
          "on arm64, servers cannot use verbs, because the CPU may see a NIC's "
          "writes out of order; use --fabric tcp");
    }
    open.verbs.preferred_ip = SetupIp(options, coordinators);
  }
  open.verbs.completion_vector = server;  // workers have consecutive ids
  open.verbs.serves_clients = true;
  open.verbs.on_failure = std::move(on_failure);
  open.verbs.inform = [](std::string_view text) { Log(LogLevel::kInfo, text); };
  open.make_exchange = [&](const std::string& host)
      -> absl::StatusOr<std::unique_ptr<fabric::Exchange>> {
    WHALE_ASSIGN_OR_RETURN(control::SetupExchangeOptions exchange,
                           ExchangeOptionsOf(options, coordinators, host));
    exchange.security = security;
    return control::MakeSetupExchange(exchange);
  };
  open.tcp = [&] {
    return TcpOptionsOf(options, coordinators, security, domain);
  };
  WHALE_ASSIGN_OR_RETURN(fabric::Opened opened, fabric::Open(open));
  Log(LogLevel::kInfo, "fabric open",
      {{"fabric", std::string(opened.fabric->name())},
       {"address", opened.fabric->address()}});
  if (opened.flush_is_unsafe) {
    Log(LogLevel::kWarning,
        "UNSAFE: --verbs flush does not make writes durable on this server's "
        "memory; status shows that it survives processes only");
  }
  return opened;
}

}  // namespace whale::daemon
