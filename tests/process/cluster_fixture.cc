#include "tests/process/cluster_fixture.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/check.h"
#include "tests/support/pool_directory.h"

namespace whale::process_test {
namespace {

// Making pools is most of a cluster's start.
constexpr char kPoolBytes[] = "264MiB";

// Pools in memory are faster to make than pools on disk. The domain disk needs
// a disk.
std::string MakeFolder(const std::vector<std::string>& dev_arguments) {
  const bool needs_disk = std::find(dev_arguments.begin(), dev_arguments.end(),
                                    "disk") != dev_arguments.end();
  for (const std::string& parent :
       {needs_disk ? "/var/tmp" : PoolDirectory(), std::string("/tmp")}) {
    std::string folder = parent + "/whale-test.XXXXXX";
    if (mkdtemp(folder.data()) != nullptr) return folder;
  }
  WHALE_CHECK_MSG(false, "no folder for a test cluster");
}

bool HasWord(const std::string& line, const std::string& word) {
  return (" " + line + " ").find(" " + word + " ") != std::string::npos;
}

// WHALE_TEST_FABRIC runs the tests over another network.
std::vector<std::string> WithFabric(std::vector<std::string> arguments) {
  const char* fabric = getenv("WHALE_TEST_FABRIC");
  if (fabric != nullptr && !absl::c_linear_search(arguments, "--fabric")) {
    arguments.insert(arguments.end(), {"--fabric", fabric});
  }
  return arguments;
}

}  // namespace

Cluster::Cluster(std::vector<std::string> dev_arguments, int coordinators)
    : dev_arguments_(WithFabric(std::move(dev_arguments))),
      coordinators_(coordinators),
      tag_(std::to_string(getpid()) + "-" +
           std::to_string(reinterpret_cast<uintptr_t>(this))),
      folder_(MakeFolder(dev_arguments_)),
      ports_(ReservePorts()) {}

Cluster::~Cluster() {
  KillAll();
  if (testing::Test::HasFailure()) {
    std::string output = Output();
    constexpr size_t kMaxShown = 20'000;
    if (output.size() > kMaxShown) output.erase(0, output.size() - kMaxShown);
    std::cerr << "--- output of the cluster ---\n" << output;
  }
  std::error_code error;
  std::filesystem::remove_all(folder_, error);
  EXPECT_EQ(FindTagged(tag_), std::vector<pid_t>()) << "left behind";
}

std::string Cluster::coordinator() const {
  std::string all;
  for (int i = 0; i < coordinators_; ++i) {
    absl::StrAppend(&all, i == 0 ? "" : ",", "127.0.0.1:", port() + i);
  }
  return all;
}

std::string Cluster::LogOf(const std::string& process) const {
  return folder_ + "/data/log/" + process;
}

std::string Cluster::Output() const {
  std::string output = ReadFile(folder_ + "/output");
  const std::string logs = folder_ + "/data/log";
  for (const std::string& name : ListFolder(logs)) {
    output += "--- " + name + "\n" + ReadFile(logs + "/" + name);
  }
  return output;
}

std::vector<std::string> Cluster::DevCommand() const {
  std::vector<std::string> command = {ProgramPath("tools/whale"),
                                      "dev",
                                      "--dir",
                                      folder_ + "/data",
                                      "--port",
                                      std::to_string(port()),
                                      "--redis-port",
                                      "0",
                                      "--ready-file",
                                      ReadyFile()};
  if (!absl::c_linear_search(dev_arguments_, "--pool-bytes")) {
    command.insert(command.end(), {"--pool-bytes", kPoolBytes});
  }
  if (!absl::c_linear_search(dev_arguments_, "--lease")) {
    command.insert(command.end(), {"--lease", kLongLease});
  }
  // Each server is then a primary, so tests meet all roles when they kill one.
  if (!absl::c_linear_search(dev_arguments_, "--shards")) {
    command.insert(command.end(), {"--shards", "3"});
  }
  command.insert(command.end(), dev_arguments_.begin(), dev_arguments_.end());
  return command;
}

void Cluster::Launch() {
  std::filesystem::remove(ReadyFile());  // of processes that were killed
  dev_ = StartChild(DevCommand(), tag_, folder_ + "/output");
}

void Cluster::Start() {
  Launch();
  // `whale dev` ends if a server dies before it has seen all of them serve.
  const bool ready = WaitFor(
      [&] {
        return dev_->Ended() ||
               (std::filesystem::exists(ReadyFile()) &&
                Whale({"put", "cluster-fixture", "ready"}).exit_code == 0);
      },
      kStartTimeoutMs);
  ASSERT_TRUE(ready && !dev_->Ended()) << "the cluster did not start";
}

int Cluster::Stop() {
  dev_->Signal(SIGINT);
  EXPECT_TRUE(dev_->WaitFor(absl::Milliseconds(kStopTimeoutMs)))
      << "whale dev does not stop";
  EXPECT_TRUE(
      WaitFor([&] { return ServerProcesses().empty(); }, kStopTimeoutMs))
      << "whale dev stopped, its children did not";
  return dev_->Ended() ? dev_->exit_code() : -1;
}

void Cluster::KillAll() {
  // Until none is left: one may have been starting another.
  for (std::vector<pid_t> pids = ServerProcesses(); !pids.empty();
       pids = ServerProcesses()) {
    KillAndAwait(pids);
  }
  dev_.reset();
}

void Cluster::SignalDev(int signal) const {
  ASSERT_EQ(kill(Pids("dev").front(), signal), 0);
}

void Cluster::AwaitWhole() const {
  CommandResult status;
  const bool whole = WaitFor(
      [&] {
        status = Whale({"status"});
        return status.exit_code == 0 &&
               !absl::StrContains(status.output, "not served") &&
               !absl::StrContains(status.output, " of 3 replicas") &&
               !absl::StrContains(status.output, " committed values");
      },
      kStartTimeoutMs);
  ASSERT_TRUE(whole) << status.output;
}

std::vector<pid_t> Cluster::ServerProcesses() const {
  std::vector<pid_t> pids = FindTagged(tag_);
  // Clients of the test carry the tag too; they are the test's own affair.
  std::erase_if(pids, [](pid_t pid) {
    return CommandLineOf(pid).find(ProgramPath("tests/process_test_client")) !=
           std::string::npos;
  });
  return pids;
}

std::vector<pid_t> Cluster::Pids(const std::string& role) const {
  std::vector<pid_t> pids = ServerProcesses();
  std::erase_if(pids,
                [&](pid_t pid) { return !HasWord(CommandLineOf(pid), role); });
  std::sort(pids.begin(), pids.end());
  return pids;
}

CommandResult Cluster::Whale(std::vector<std::string> arguments,
                             int timeout_ms) const {
  // As a variable, because some commands have no --timeout, and the flag wins.
  arguments.insert(arguments.begin(), {"/usr/bin/env", "WHALE_TIMEOUT=30s",
                                       ProgramPath("tools/whale")});
  arguments.push_back("--cluster");
  arguments.push_back(coordinator());
  return RunCommand(arguments, tag_, timeout_ms);
}

std::unique_ptr<Client> Cluster::Connect(absl::Duration timeout) const {
  ClientOptions options;
  options.coordinators = absl::StrSplit(coordinator(), ',');
  options.timeout = timeout;
  absl::StatusOr<std::unique_ptr<Client>> client;
  const bool connected = WaitFor(
      [&] {
        client = Client::Connect(options);
        return client.ok();
      },
      kStartTimeoutMs);
  EXPECT_TRUE(connected) << client.status();
  return connected ? *std::move(client) : nullptr;
}

std::unique_ptr<ChildProcess> Cluster::StartServer(uint32_t number) const {
  constexpr uint32_t kHttpPortOffset = 9;  // as whale dev has it
  std::vector<std::string> command = {
      program(),
      "serve",
      "--id",
      std::to_string(number),
      "--dir",
      folder_ + "/data/server-" + std::to_string(number),
      "--coordinator",
      coordinator(),
      "--http-port",
      std::to_string(port() + kHttpPortOffset + number),
      "--pool-bytes",
      "512MiB",
      "--fabric-listen",
      "127.0.0.1:0"};
  // Of the flags of `whale dev` these are for servers.
  for (size_t i = 0; i + 1 < dev_arguments_.size(); i += 2) {
    if (dev_arguments_[i] != "--shards" && dev_arguments_[i] != "--fabric") {
      continue;
    }
    command.insert(command.end(), {dev_arguments_[i], dev_arguments_[i + 1]});
  }
  return StartChild(command, tag_, LogOf("server-" + std::to_string(number)));
}

std::unique_ptr<ChildProcess> Cluster::StartClient(
    std::vector<std::string> arguments) const {
  arguments.insert(arguments.begin(), {ProgramPath("tests/process_test_client"),
                                       "--cluster", coordinator()});
  return StartChild(arguments, tag_, folder_ + "/clients");
}

}  // namespace whale::process_test
