// whale dev: a whole cluster on this machine.
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/own_program.h"
#include "common/printable.h"
#include "common/replacement_file.h"
#include "common/status_macros.h"
#include "daemon/base/signals.h"
#include "tools/base/installed.h"
#include "tools/base/json_text.h"
#include "tools/base/output.h"
#include "tools/base/shell_word.h"
#include "tools/dev/cluster.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/formation_flags.h"
#include "tools/options/program.h"
#include "tools/options/security_flags.h"
#include "tools/options/serve_flags.h"

namespace whale::tools {
namespace {

constexpr char kForgetCluster[] =
    "unset WHALE_CLUSTER WHALE_CONFIG WHALE_TOKEN_FILE WHALE_TLS_CA "
    "WHALE_TLS_CERT WHALE_TLS_KEY";

struct DevFlags {
  DevOptions dev;
  std::string ready_file;
  Options* options = nullptr;
};

bool StopRequested() {
  return daemon::AsksToStop(daemon::WaitForSignal(absl::ZeroDuration()));
}

void Say(const std::string& text) {
  Print(text + "\n");
  (void)FlushOutput();  // the cluster goes on; Program reports it at the end
}

void Report(const std::string& event) { Say("whale: " + event); }

// Returns the coordinators that the environment gives to a client; empty if it
// names none, or only the one on `port` of this machine.
std::string OtherClusterInEnvironment(uint16_t port) {
  std::vector<std::string> addresses;
  Options client("put");
  AddCoordinatorsFlag(&client, &addresses);
  const Environment environment = ProcessEnvironment();
  const std::string path = client.ConfigPath(environment);
  // With a bad file or address, a client fails and so reaches no cluster.
  const ConfigFile file = path.empty()
                              ? ConfigFile()
                              : ConfigFile::Load(path).value_or(ConfigFile());
  if (!client.Resolve(file, environment).ok()) return "";
  std::erase(addresses, absl::StrCat("127.0.0.1:", port));
  std::erase(addresses, absl::StrCat("localhost:", port));
  return absl::StrJoin(addresses, ",");
}

// Returns true if there is one.
bool WarnOfOtherCluster(uint16_t port) {
  const std::string other = OtherClusterInEnvironment(port);
  if (other.empty()) return false;
  PrintNote(absl::StrCat(
      "whale: warning: ",
      ProcessEnvironment()("WHALE_CLUSTER") ? "WHALE_CLUSTER" : "WHALE_CONFIG",
      " names another cluster, ", other,
      ", so commands in this environment read and write there. To use this "
      "one, run:\n  ",
      kForgetCluster, "\n  export WHALE_CLUSTER=127.0.0.1:", port));
  return true;
}

// After a build from source, PATH has no `whale`, or another release.
std::string CommandOfThisProgram() {
  std::error_code error;
  const std::filesystem::path own = OwnProgramFile();
  const std::string found = FindProgram("whale", "").value_or("");
  if (own.empty() || std::filesystem::equivalent(own, found, error)) {
    return "whale";
  }
  return ShellWord(own.string());
}

void SayWhatToTry(const DevCluster& cluster, const DevOptions& dev,
                  bool has_other_cluster) {
  Say("whale: a cluster is running on this machine");
  Say(absl::StrCat("  look at it   ", cluster.page()));
  Say(absl::StrCat("  coordinator  ", cluster.coordinator()));
  for (uint32_t id = 1; id <= cluster.last_server(); ++id) {
    if (!cluster.runs(id)) continue;
    Say(absl::StrCat("  server ", id, "     http://", cluster.http_address(id),
                     "/metrics"));
  }
  if (!cluster.redis_address().empty()) {
    Say("  redis        " + cluster.redis_address());
  }
  Say(absl::StrCat("  data         ", PrintableLine(cluster.dir()),
                   cluster.dir_is_private()
                       ? " (removed at the end; --dir DIR keeps it)"
                       : " (kept)"));
  if (dev.tls) {
    Say(absl::StrCat("  tokens       ", PrintableLine(cluster.dir()),
                     "/tls/ROLE.token (read-only, read-write or admin)"));
  }
  const std::string where =
      cluster.coordinator() == "127.0.0.1:7400" && !has_other_cluster
          ? ""
          : " --cluster " + cluster.coordinator();
  Say("Try, in another terminal:");
  if (has_other_cluster) Say(absl::StrCat("  ", kForgetCluster));
  for (const std::string& line : cluster.ClientEnvironment("admin")) {
    Say("  export " + ShellWord(line));
  }
  for (const char* what :
       {"put greeting hello", "get greeting", "status",
        "bench ycsb --workload a --records 100000 --operations 100000"}) {
    Say(absl::StrCat("  ", CommandOfThisProgram(), " ", what, where));
  }
  Say("Ctrl-C stops it.");
  // Last, where it is seen: the next `redis-cli set` would change other data.
  if (cluster.redis_address().empty() && dev.redis_port != 0) {
    Report(absl::StrCat(
        "warning: port ", dev.redis_port,
        " is in use, so redis-cli reaches another program, and not this "
        "cluster; choose another port with --redis-port"));
  }
}

// A file that appears, complete, when the cluster serves, and goes with it.
class ReadyFile {
 public:
  explicit ReadyFile(std::string path) : path_(std::move(path)) {}
  ~ReadyFile() {
    if (!path_.empty()) unlink(path_.c_str());
  }

  absl::Status Write(const DevCluster& cluster) const {
    if (path_.empty()) return absl::OkStatus();
    nlohmann::ordered_json json = {{"pid", getpid()},
                                   {"coordinator", cluster.coordinator()},
                                   {"page", cluster.page()},
                                   {"dir", cluster.dir()},
                                   {"redis", cluster.redis_address()},
                                   {"servers", nlohmann::json::array()}};
    for (uint32_t id = 1; id <= cluster.last_server(); ++id) {
      json["servers"].push_back(
          {{"server", id}, {"http", cluster.http_address(id)}});
    }
    return ReplaceFile(path_, JsonText(json, 2));
  }

 private:
  const std::string path_;
};

absl::Status RunDevCluster(const DevFlags& flags) {
  if (flags.options->Given("dir") && flags.dev.dir.empty()) {
    return absl::InvalidArgumentError(
        "--dir is empty; name a directory, or leave the setting out for data "
        "that is deleted at the end");
  }
  daemon::BlockSignals();
  DevOptions dev = flags.dev;
  dev.replicas_given = flags.options->Given("replicas");
  dev.redis_port_given = flags.options->Given("redis-port");
  for (const std::string& name : flags.options->names()) {
    if (flags.options->Given(name)) dev.server.pool.given.insert(name);
  }
  // Whoever names a directory expects its data after a power loss, too.
  if (!dev.dir.empty() && !flags.options->Given("domain")) {
    dev.server.pool.domain = "auto";
  }
  // Before the start, since a script's next command does not wait for that.
  const bool has_other_cluster = WarnOfOtherCluster(dev.port);
  const ReadyFile ready_file(flags.ready_file);
  WHALE_ASSIGN_OR_RETURN(const auto cluster,
                         DevCluster::Start(dev, StopRequested, Report));
  WHALE_RETURN_IF_ERROR(ready_file.Write(*cluster));
  SayWhatToTry(*cluster, dev, has_other_cluster);
  while (true) {
    if (daemon::AsksToStop(daemon::WaitForSignal(absl::Seconds(1)))) break;
    WHALE_RETURN_IF_ERROR(cluster->Tend());
  }
  Say("whale: stopping");
  return cluster->Stop();
}

int RunDev(const DevFlags& flags) {
  const absl::Status status = RunDevCluster(flags);
  return status.ok() || absl::IsCancelled(status) ? kExitOk
                                                  : PrintError(status);
}

}  // namespace

void RegisterDev(Program& program) {
  Command& command = program.Add(
      "dev", "Runs a whole cluster on this machine",
      "Starts a coordinator, the servers and a Redis gateway as child "
      "processes. The status page is on --port + 9, and the servers' HTTP "
      "ports begin at --port + 10. Needs neither root nor an RDMA NIC. With "
      "--dir the data survives a restart, and on a disk also a power loss, "
      "because --domain then defaults to auto. Flags for the policy also "
      "change an existing cluster. Without --dir, the data is in\nshared "
      "memory, or in /var/tmp with --domain disk or if /dev/shm is too small, "
      "and is deleted at the end. Ctrl-C\nstops everything.");
  auto flags = std::make_shared<DevFlags>();
  Options& options = command.options;
  flags->options = &options;
  flags->dev.server.pool.pool_bytes = 512 * kMiB;
  options.AddPath("dir", &flags->dev.dir, "directory that keeps the data");
  options.AddCount("port", &flags->dev.port, "port of the coordinator", 1);
  options.AddCount("redis-port", &flags->dev.redis_port,
                   "port for Redis clients, if it is free; 0: none");
  options.AddFlag("allow-plaintext", &flags->dev.allow_plaintext,
                  "let servers set up RDMA connections without TLS");
  options.AddFlag(
      "tls", &flags->dev.tls,
      "use TLS and tokens; the openssl program makes them in DIR/tls");
  options.AddDuration("start-timeout", &flags->dev.start_timeout,
                      "time for all servers to start");
  options.AddPath("ready-file", &flags->ready_file,
                  "JSON file that exists while the cluster serves");
  AddKeyLifeFlag(&options, &flags->dev.key_life);
  AddFormationFlags(&options, &flags->dev.cluster);
  AddServeFlags(&options, &flags->dev.server);
  options.IgnoredIf(
      {"fabric-advertise", "fabric-ip", "fabric-advertise-clients"},
      "the cluster is only for this machine", [] { return true; });
  options.IgnoredIf({"fabric-listen"}, "the fabric is shm", [flags] {
    return flags->dev.server.fabric.name == "auto" ||
           flags->dev.server.fabric.name == "shm";
  });
  options.IgnoredIf(
      {"fabric-listen-clients"}, "it is for --fabric shm+tcp and verbs+tcp",
      [flags] { return !flags->dev.server.fabric.name.ends_with("+tcp"); });
  options.IgnoredIf({"verbs"}, "the fabric is not verbs", [flags] {
    return !flags->dev.server.fabric.name.starts_with("verbs");
  });
  options.IgnoredIf({"allow-non-dax"}, "it is for the domain pmem", [flags] {
    return flags->dev.server.pool.domain == "shm" ||
           flags->dev.server.pool.domain == "disk";
  });
  command.run = [flags] { return RunDev(*flags); };
}

}  // namespace whale::tools
