// The main function of every GoogleTest program. It names each skipped test,
// which --gtest_brief does not, in the form that .ci/check_tests.py reads.
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"

namespace {

class SkipPrinter : public testing::EmptyTestEventListener {
  void OnTestEnd(const testing::TestInfo& test) override {
    const testing::TestResult& result = *test.result();
    if (!result.Skipped()) return;
    std::string_view reason;
    for (int i = 0; i < result.total_part_count(); ++i) {
      const testing::TestPartResult& part = result.GetTestPartResult(i);
      if (part.skipped()) reason = part.message();
    }
    std::cout << "skipped: " << test.test_suite_name() << "." << test.name()
              << ": " << reason << '\n'
              << std::flush;
  }
};

// The programs that a test starts take flags from the environment, which may
// name a deployed cluster, its credentials and its data.
void ForgetDeployedCluster() {
  std::vector<std::string> names = {
      "WHALE_CLUSTER", "WHALE_CONFIG", "WHALE_COORDINATOR", "WHALE_STORE",
      "WHALE_DIR",     "WHALE_POOL",   "WHALE_TOKENS",      "WHALE_TOKEN_FILE"};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view variable = *entry;
    if (variable.starts_with("WHALE_TLS") || variable.starts_with("ETCD_") ||
        variable.starts_with("ETCDCTL_")) {
      names.emplace_back(variable.substr(0, variable.find('=')));
    }
  }
  for (const std::string& name : names) unsetenv(name.c_str());
}

}  // namespace

int main(int argc, char** argv) {
  ForgetDeployedCluster();
  setenv("WHALE_FORM_WAIT", "0s", 1);
  testing::InitGoogleTest(&argc, argv);
  // GoogleTest owns its listeners.
  testing::UnitTest::GetInstance()->listeners().Append(new SkipPrinter);
  return RUN_ALL_TESTS();
}
