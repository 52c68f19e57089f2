#include "tests/process/etcd_cluster.h"

#include <signal.h>

#include <filesystem>

#include "absl/strings/str_cat.h"

namespace whale::process_test {
namespace {

int StopProcess(ChildProcess* process) {
  process->Signal(SIGTERM);
  EXPECT_TRUE(process->WaitFor(absl::Milliseconds(kStopTimeoutMs)));
  return process->exit_code();
}

}  // namespace

EtcdCluster::~EtcdCluster() { KillAll(); }

void EtcdCluster::Start() {
  std::filesystem::create_directories(folder() + "/data/log");
  StartCoordinator(0);
  for (size_t i = 0; i < kReplicas; ++i) StartServerAgain(i);
  ASSERT_TRUE(WaitFor(
      [&] {
        return Whale({"put", "cluster-fixture", "ready"}).exit_code == 0;
      },
      kStartTimeoutMs))
      << "the cluster did not start";
  StartCoordinator(1);
}

void EtcdCluster::StartCoordinator(size_t number) {
  coordinators_.at(number) =
      StartChild({program(), "coordinator", "--store", etcd_.spec(), "--port",
                  absl::StrCat(port() + number), "--lease", kLongLease,
                  "--shards", absl::StrCat(kShards)},
                 tag(), LogOf(absl::StrCat("coordinator-", number)));
}

void EtcdCluster::KillCoordinator(size_t number) {
  coordinators_.at(number).reset();
}

void EtcdCluster::StartServerAgain(size_t number) {
  servers_.at(number) = StartServer(static_cast<uint32_t>(number + 1));
}

void EtcdCluster::KillServer(size_t number) { servers_.at(number).reset(); }

int EtcdCluster::StopServer(size_t number) {
  return StopProcess(servers_.at(number).get());
}

int EtcdCluster::StopCoordinator(size_t number) {
  return StopProcess(coordinators_.at(number).get());
}

int EtcdCluster::Stop() {
  int worst = 0;
  const auto stop = [&worst](auto& processes) {
    for (auto& process : processes) process->Signal(SIGINT);
    for (auto& process : processes) {
      const bool clean = process->WaitFor(absl::Milliseconds(kStopTimeoutMs)) &&
                         process->exit_code() == 0;
      if (!clean) worst = 1;
    }
  };
  stop(servers_);
  stop(coordinators_);
  return worst;
}

}  // namespace whale::process_test
