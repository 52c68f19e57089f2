#include "tools/options/serve_flags.h"

#include <netdb.h>

#include "absl/strings/str_cat.h"
#include "common/socket_address.h"
#include "common/status_macros.h"
#include "tools/options/choice.h"
#include "tools/options/security_flags.h"

namespace whale::tools {

void AddPoolFlags(Options* options, daemon::ServerOptions* server) {
  const Options::Section section(options, "Storage");
  options->AddBytes(
      "pool-bytes", &server->pool.pool_bytes,
      "size of the pool; an existing one grows to it, and never shrinks");
  options->AddBytes("segment-bytes", &server->pool.segment_bytes,
                    "size of the log's segments in a new pool: a power of two, "
                    "the same on all servers");
  options->AddCount(
      "ring-slots", &server->pool.ring_slots,
      "metadata records that can be in flight, for a new pool: a power of two",
      64, 1 << 20);
  options->AddBytes("value-buffer-bytes", &server->value_buffer_bytes,
                    "memory for values above 4 KiB that clients are sending; "
                    "one client can use a quarter of it");
  options->AddBytes("scan-memory-bytes", &server->scan_memory_bytes,
                    "max memory for the sorted copies of keys that ordered "
                    "scans need; 0: half the pool's size, and with --domain "
                    "pmem at most half of the available RAM");
  options->AddBytes("scrub-bytes-per-second", &server->scrub_bytes_per_second,
                    "rate at which stored records are checked, in memory and "
                    "on the disk; 0: never");
  AddChoice(options, "domain", &server->pool.domain,
            "what a new pool survives: shm (memory: a crash of the "
            "process), disk (power loss; see --persist), pmem (power "
            "loss; needs persistent memory with DAX), auto "
            "(disk if the directory is on a disk, else shm)");
  AddChoice(options, "persist", &server->pool.persist,
            "domain disk: always (each reply waits for the disks) or "
            "interval=TIME (replies do not wait; if all replicas lose "
            "power, at most the writes of the last TIME are lost)");
  options->AddFlag(
      "allow-non-dax", &server->pool.allow_non_dax,
      "allow domain pmem on a file system without DAX; persists by msync, "
      "which is slow, and survives power loss only on a disk");
  options->Add("spin", "TIME", absl::FormatDuration(server->spin),
               "max time that an idle worker polls before it sleeps. Over tcp "
               "without this flag, it polls only while that costs less than "
               "the wake-ups it saves",
               [server](std::string_view text) -> absl::Status {
                 WHALE_ASSIGN_OR_RETURN(server->spin, ParseDuration(text));
                 server->is_spin_explicit = true;
                 return absl::OkStatus();
               });
}

void AddServeFlags(Options* options, daemon::ServerOptions* server) {
  const Options::Section section(options, "Network");
  AddPoolFlags(options, server);
  AddChoice(options, "fabric", &server->fabric.name,
            "network between processes: shm (one machine), tcp "
            "(ordinary machines), verbs (RDMA NICs), auto (shm if "
            "the coordinators are on loopback, else tcp). With "
            "verbs+tcp and shm+tcp, clients use tcp, and servers use "
            "verbs or shm among themselves");
  options->AddAddress(
      "fabric-listen", &server->fabric.listen,
      "address at which peers connect over tcp, or set up verbs connections; "
      "port 0: any free port. Default: the address of this machine that faces "
      "the coordinator, port 7411; on verbs any port, and on RoCE the address "
      "of the chosen GID",
      /*least_port=*/0);
  options->AddString(
      "fabric-advertise", &server->fabric.advertise,
      "HOST or HOST:PORT that others use to reach --fabric-listen, if "
      "it differs, as with containers or NAT");
  options->Add(
      "fabric-ip", "IP", "",
      "present IP address of the name in --fabric-advertise; others try it "
      "first, so that a new address need not wait for DNS",
      [server](std::string_view text) {
        const auto host = ParseHost(text);
        if (!host.ok() || !ResolveAddress({*host, 1}, AI_NUMERICHOST).ok()) {
          return absl::InvalidArgumentError(
              "it must be an IP address without a port, such as 10.0.0.7; a "
              "name belongs in --fabric-advertise");
        }
        server->fabric.ip = *host;
        return absl::OkStatus();
      });
  options->AddString("fabric-advertise-clients",
                     &server->fabric.advertise_clients,
                     "as --fabric-advertise, for clients that need another "
                     "address than servers");
  options->AddAddress(
      "fabric-listen-clients", &server->fabric.listen_clients,
      "address at which clients connect, with --fabric verbs+tcp or shm+tcp. "
      "Default: as for --fabric-listen over tcp",
      /*least_port=*/0);
  options->AddString(
      "verbs", &server->fabric.verbs,
      "RDMA settings that override the automatic choice, "
      "e.g. device=mlx5_0,gid-index=3,mtu=4096,traffic-class=106");
  AddSocketGroupFlag(options, &server->fabric.socket_group);
  AddLogFlags(options, &server->log);
}

std::vector<std::string> ServeArguments(const daemon::ServerOptions& server) {
  std::vector<std::string> arguments = {
      "--segment-bytes",
      absl::StrCat(server.pool.segment_bytes),
      "--ring-slots",
      absl::StrCat(server.pool.ring_slots),
      "--value-buffer-bytes",
      absl::StrCat(server.value_buffer_bytes),
      "--scan-memory-bytes",
      absl::StrCat(server.scan_memory_bytes),
      "--scrub-bytes-per-second",
      absl::StrCat(server.scrub_bytes_per_second),
      "--fabric",
      server.fabric.name,
      "--verbs",
      server.fabric.verbs,
      "--domain",
      server.pool.domain,
      "--socket-group",
      server.fabric.socket_group,
      "--log-level",
      server.log.level,
      "--log-format",
      server.log.format};
  if (server.fabric.name != "auto" && server.fabric.name != "shm") {
    arguments.insert(
        arguments.end(),
        {"--fabric-listen",
         server.fabric.listen.empty() ? "127.0.0.1:0" : server.fabric.listen});
  }
  if (fabric::ForClients(server.fabric.name) != server.fabric.name) {
    arguments.insert(arguments.end(), {"--fabric-listen-clients",
                                       server.fabric.listen_clients.empty()
                                           ? "127.0.0.1:0"
                                           : server.fabric.listen_clients});
  }
  // A server warns of this flag if its pool is only in memory.
  if (server.pool.persist != "always" ||
      server.pool.given.contains("persist")) {
    arguments.insert(arguments.end(), {"--persist", server.pool.persist});
  }
  if (server.is_spin_explicit) {
    arguments.insert(arguments.end(),
                     {"--spin", absl::FormatDuration(server.spin)});
  }
  if (server.pool.allow_non_dax) arguments.emplace_back("--allow-non-dax");
  return arguments;
}

void AddMachineFlag(Options* options, std::string* machine) {
  options->Add("machine", "NAME", "its host name",
               "the machine that runs this process, as whale status names it",
               [machine](std::string_view text) -> absl::Status {
                 WHALE_ASSIGN_OR_RETURN(*machine, ParseHost(text));
                 return absl::OkStatus();
               });
}

void AddLogFlags(Options* options, daemon::LogOptions* log) {
  const Options::Section section(options, "Logging");
  AddChoice(options, "log-level", &log->level,
            "lowest level that is logged: debug, info, warning or error");
  AddChoice(options, "log-format", &log->format,
            "format of the log: text or json");
}

}  // namespace whale::tools
