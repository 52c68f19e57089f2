// whale serve: one server, or all servers of a host.
#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "common/workers.h"
#include "daemon/base/logging.h"
#include "daemon/host/processors.h"
#include "daemon/server/host_process.h"
#include "daemon/server/removal.h"
#include "daemon/server/server_fabric.h"
#include "daemon/server/server_process.h"
#include "daemon/server/worker_options.h"
#include "tools/options/formation_flags.h"
#include "tools/options/program.h"
#include "tools/options/security_flags.h"
#include "tools/options/serve_flags.h"
#include "tools/pool/blank_pools.h"

namespace whale::tools {
namespace {

struct ServeFlags {
  daemon::ServerOptions server;
  SecurityFlags security;
  uint32_t workers = 1;  // 0: as many as there are processors
  uint32_t worker = 0;   // only this one; 0: all
};

absl::Status ForgetRefusedStart(const ServeFlags& flags) {
  const daemon::ServerOptions& server = flags.server;
  daemon::PoolOptions wanted = server.pool;
  wanted.workers =
      flags.workers != 0
          ? flags.workers
          : std::min(daemon::DefaultWorkers(daemon::UsableProcessors()),
                     kMaxWorkers);
  for (const std::string& path :
       RemoveOutdatedBlankPools(server.dir, server.id, wanted)) {
    WHALE_RETURN_IF_ERROR(
        daemon::StartLogging(server.log, absl::StrCat("host ", server.id)));
    daemon::Log(daemon::LogLevel::kWarning,
                "removed an empty pool that was made with other flags, and has "
                "never joined a cluster",
                {{"path", path}});
  }
  return absl::OkStatus();
}

// The number of workers decides the ids of the servers and their shards.
absl::Status KeepWorkersOfPools(ServeFlags* flags) {
  const daemon::ServerOptions& server = flags->server;
  const uint32_t wanted = flags->workers;
  WHALE_ASSIGN_OR_RETURN(flags->workers,
                         daemon::WorkersToRun(server.dir, wanted));
  if (flags->workers == wanted || flags->worker != 0) return absl::OkStatus();
  WHALE_RETURN_IF_ERROR(
      daemon::StartLogging(server.log, absl::StrCat("host ", server.id)));
  daemon::Log(
      daemon::LogLevel::kWarning,
      absl::StrCat("--workers ", wanted,
                   " is ignored: the existing pools were made with --workers ",
                   flags->workers, ". The flag applies only to a new cluster"),
      {{"path", server.dir}});
  return absl::OkStatus();
}

absl::Status Run(ServeFlags* flags) {
  daemon::ServerOptions& server = flags->server;
  if (flags->worker == 0) WHALE_RETURN_IF_ERROR(ForgetRefusedStart(*flags));
  if (flags->workers == 0) {
    WHALE_ASSIGN_OR_RETURN(flags->workers, daemon::ChooseWorkers(server.dir));
  }
  WHALE_RETURN_IF_ERROR(KeepWorkersOfPools(flags));
  if (server.pool.shards == 0) {
    server.pool.given.erase("shards");
    server.pool.shards = DefaultShards(flags->workers);
  }
  if (flags->workers == 1) return daemon::RunServer(server);
  if (flags->worker == 0) return daemon::RunHost(server, flags->workers);
  if (flags->worker > flags->workers) {
    return absl::InvalidArgumentError(
        absl::StrCat("--worker ", flags->worker, " is none of --workers ",
                     flags->workers, "; they are numbered from 1"));
  }
  WHALE_ASSIGN_OR_RETURN(
      const daemon::ServerOptions worker,
      daemon::OptionsOfWorker(server, flags->workers, flags->worker,
                              daemon::AllowedProcessors()));
  return daemon::RunServer(worker);
}

std::string FabricOf(const ServeFlags& flags) {
  return daemon::FabricNamed(flags.server.fabric.name,
                             flags.server.coordinators);
}

int RunServe(ServeFlags* flags) {
  if (flags->server.id == 0 || flags->server.dir.empty()) {
    return PrintError(absl::InvalidArgumentError(
        "a server needs --id (1, 2, ..) and --dir (where its pool is)"));
  }
  auto security = ClientSecurityOf(flags->security);
  if (!security.ok()) return PrintError(security.status());
  flags->server.security = *std::move(security);
  const absl::Status status = Run(flags);
  if (status.ok()) return kExitOk;
  const int code = PrintError(status);
  const int removed_code = flags->server.removed_exit_code;
  return daemon::IsRemoval(status) && removed_code != 0 ? removed_code : code;
}

void AddRemovedExitCodeFlag(Options* options, uint8_t* code) {
  options->Add("removed-exit-code", "N", "",
               "exit with this code (3 to 125) instead of 2 if the server was "
               "removed from the cluster, so that a supervisor can leave it "
               "stopped. Removed workers then stay stopped too",
               [code](std::string_view text) -> absl::Status {
                 WHALE_ASSIGN_OR_RETURN(const uint64_t number,
                                        ParseCount(text, 3, 125));
                 *code = static_cast<uint8_t>(number);
                 return absl::OkStatus();
               });
}

}  // namespace

void RegisterServe(Program& program) {
  Command& command = program.Add(
      "serve", "Runs one server, or one per core",
      "Opens the pool in --dir, or creates it, and registers with the "
      "coordinator. Exit code 2 if the\ncoordinator refuses the server.\n\n"
      "With --workers, --id is the number of the host. Its servers get the ids "
      "101, 102, .. on host 1, and\n201, 202, .. on host 2. Each has a "
      "subdirectory of --dir, a pool of --pool-bytes, and a port, counted up "
      "from that of --fabric-listen. They share one --http-port. "
      "Start all hosts with\nthe same number of workers.");
  auto flags = std::make_shared<ServeFlags>();
  daemon::ServerOptions& server = flags->server;
  Options& options = command.options;
  options.AddCount("id", &server.id,
                   "number of this server, from 1; with --workers, of this "
                   "host");
  options.Add("workers", "N|auto", "1",
              "servers to run on this host, each on its own core; auto: one "
              "per core, leaving one core free if there are more than 4",
              [flags](std::string_view text) -> absl::Status {
                flags->workers = 0;
                if (text == "auto") return absl::OkStatus();
                WHALE_ASSIGN_OR_RETURN(const uint64_t count,
                                       ParseCount(text, 1, kMaxWorkers));
                flags->workers = static_cast<uint32_t>(count);
                return absl::OkStatus();
              });
  options.AddCount("worker", &flags->worker,
                   "run only this one of --workers, from 1; 0: run all", 0,
                   kMaxWorkers);
  options.AddPath("dir", &server.dir, "directory of the server's files");
  options.Add("zone", "NAME", "this machine",
              "servers in one zone may fail together, such as those of a rack; "
              "a shard's replicas are kept in different zones",
              [&server](std::string_view text) -> absl::Status {
                WHALE_ASSIGN_OR_RETURN(server.zone, ParseZone(text));
                return absl::OkStatus();
              });
  AddMachineFlag(&options, &server.machine);
  options.AddAddresses("coordinator", &server.coordinators,
                       "coordinators of the cluster; also --cluster");
  options.AddAlias("cluster");
  options.AddHost("http-host", &server.http.host,
                  "address of /metrics, /healthz, /readyz");
  options.AddCount("http-port", &server.http.port,
                   "port of /metrics, /healthz, /readyz", 1);
  AddRemovedExitCodeFlag(&options, &server.removed_exit_code);
  AddShardsFlag(
      &options, &server.pool.shards,
      "number of shards of the cluster, for a new pool; auto: as many as "
      "the cluster has. A new cluster gets 1, or with several --workers 3 for "
      "each");
  AddSecurityFlags(&options, &flags->security);
  AddServeFlags(&options, &server);
  options.IgnoredIf({"worker"}, "it is for several --workers", [flags] {
    return flags->workers == 1 && flags->worker > 1;
  });
  options.IgnoredIf({"fabric-listen"}, "the fabric is shm",
                    [flags] { return FabricOf(*flags) == "shm"; });
  options.IgnoredIf({"fabric-advertise", "fabric-ip"},
                    "it is for the fabrics tcp and verbs",
                    [flags] { return FabricOf(*flags).starts_with("shm"); });
  options.IgnoredIf({"verbs"}, "the fabric is not verbs", [flags] {
    return !flags->server.fabric.verbs.empty() &&
           !FabricOf(*flags).starts_with("verbs");
  });
  options.IgnoredIf({"allow-non-dax"}, "it is for the domain pmem", [flags] {
    return flags->server.pool.domain == "shm" ||
           flags->server.pool.domain == "disk";
  });
  command.run = [flags, &options] {
    for (const std::string& name : options.names()) {
      if (options.Given(name)) flags->server.pool.given.insert(name);
    }
    return RunServe(flags.get());
  };
}

}  // namespace whale::tools
