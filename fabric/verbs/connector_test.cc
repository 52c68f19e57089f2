#include "fabric/verbs/connector.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <thread>

namespace whale::fabric::verbs::connector_test {
namespace {

int CountOwnCpus() {
  cpu_set_t cpus;
  EXPECT_EQ(sched_getaffinity(0, sizeof(cpus), &cpus), 0);
  return CPU_COUNT(&cpus);
}

TEST(Connector, JobOfAPinnedWorkerMayUseAllCpusOfTheProcess) {
  if (CountOwnCpus() < 2) GTEST_SKIP() << "needs two CPUs";
  int cpus_of_job = 0;
  std::thread([&] {
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    ASSERT_EQ(sched_setaffinity(0, sizeof(one), &one), 0);
    Connector connector([] {});
    connector.Start({}, {.run = [&](Equipment*) {
                      cpus_of_job = CountOwnCpus();
                      return absl::OkStatus();
                    }});
    connector.Await({});
    EXPECT_EQ(CountOwnCpus(), 1);
  }).join();
  EXPECT_EQ(cpus_of_job, CountOwnCpus());
}

}  // namespace
}  // namespace whale::fabric::verbs::connector_test
