// whale coordinator: issues configurations and leases, tells clients the map.
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "common/status_macros.h"
#include "daemon/coordinator/coordinator_process.h"
#include "tools/options/formation_flags.h"
#include "tools/options/program.h"
#include "tools/options/security_flags.h"
#include "tools/options/serve_flags.h"

namespace whale::tools {
namespace {

absl::StatusOr<std::vector<std::string>> ReadSentinelPeers(
    const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(const ConfigFile file, ConfigFile::Load(path));
  const ConfigFile::Entry* entry = file.Find("redis", "sentinel-peers");
  return ParseList(entry == nullptr ? "" : entry->value);
}

int RunCoordinatorCommand(const daemon::CoordinatorOptions& options) {
  if (options.store.empty()) {
    return PrintError(absl::InvalidArgumentError(
        "no configuration store is named; give --store file:DIR, --store "
        "kubernetes:NAME or "
        "--store etcd:http://HOST:PORT,..."));
  }
  const absl::Status status = daemon::RunCoordinator(options);
  return status.ok() ? kExitOk : PrintError(status);
}

}  // namespace

void RegisterCoordinator(Program& program) {
  Command& command = program.Add(
      "coordinator", "Runs one coordinator",
      "Forms a cluster once servers 1 to --replicas have registered with empty "
      "pools, or all servers of\nhosts 1 to --replicas if each host runs "
      "several. From then on the configuration store defines\nthe cluster, and "
      "the flags under \"New cluster\" but --primaries-on are ignored: use "
      "whale admin set-policy.");
  auto flags = std::make_shared<daemon::CoordinatorOptions>();
  command.options.AddString(
      "store", &flags->store,
      "configuration store: file:DIR, or for several coordinators "
      "etcd:http(s)://HOST:PORT,... or kubernetes:NAME (a Secret in the pod's "
      "namespace)");
  command.options.AddPath("service-account", &flags->service_account,
                          "directory with the files token, ca.crt and "
                          "namespace for the Kubernetes API");
  command.options.AddString("store-prefix", &flags->store_prefix,
                            "prefix of this cluster's keys in etcd; clusters "
                            "that share an etcd need different ones");
  command.options.AddAddress("advertise", &flags->advertise,
                             "address at which clients and servers reach this "
                             "coordinator; default: the address it listens on");
  AddMachineFlag(&command.options, &flags->machine);
  AddServerSecurityFlags(&command.options, &flags->security);
  AddKeyLifeFlag(&command.options, &flags->key_life);
  command.options.AddHost("host", &flags->listen.host, "address to listen on");
  command.options.AddCount("port", &flags->listen.port, "port to listen on", 1);
  command.options.AddHost("http-host", &flags->http.host,
                          "address of the HTTP port");
  command.options.AddCount("http-port", &flags->http.port,
                           "port of a page that shows the cluster, and of "
                           "/metrics, /healthz, /readyz; 0: none");
  command.options.AddPath("backup-record", &flags->backup_record,
                          "file in which scheduled_backup.sh records its "
                          "last complete backup, for the status and /metrics");
  command.options.AddDuration(
      "form-wait", &flags->form_wait,
      "before a new cluster forms, wait so long for servers of an existing "
      "one, whose store may be lost");
  AddFormationFlags(&command.options, &flags->cluster, /*shards=*/0);
  AddLogFlags(&command.options, &flags->log);
  command.run = [flags, &options = command.options] {
    for (const std::string& name : options.names()) {
      if (options.Given(name)) flags->given_flags.insert(name);
    }
    flags->cluster.key_tags_are_given = options.Given("key-tags");
    const std::string path = options.ConfigPath(ProcessEnvironment());
    // A pipe can be read only once.
    if (std::error_code error; std::filesystem::is_regular_file(path, error)) {
      flags->read_gateways = [path] { return ReadSentinelPeers(path); };
    }
    return RunCoordinatorCommand(*flags);
  };
}

}  // namespace whale::tools
