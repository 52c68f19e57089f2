// Who waits for whole lines of persistent memory (protocol, section 4). The
// seeds in which writes overlap test that it is safe.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "sim/cluster_fixture.h"
#include "sim/rare_hits.h"

namespace whale::sim::whole_lines_test {
namespace {

constexpr std::string_view kPart = "deliver: a round ends within a record";
constexpr std::string_view kInVain =
    "deliver: a record waits for its line in vain";

class LineWaitingTest : public ClusterTest {
 protected:
  static ClusterSetup OnPersistentMemory() {
    ClusterSetup setup;
    setup.shards = 1;
    setup.survives = pmem::Survives::kPower;
    setup.network.flush_method = fabric::FlushMethod::kReadAfterWrite;
    return setup;
  }

  // Returns how often `count` puts of so many writers take the branch.
  uint64_t Count(std::string_view branch, int writers, int count) {
    const uint64_t before = HitsOf(branch);
    unsent_ = unanswered_ = count;
    for (int i = 0; i < writers; ++i) PutNext();
    while (unanswered_ > 0 && world_->RunOne(world_->now_ns() + kSecond)) {
    }
    Run(1);  // the last writer finds nothing left
    return HitsOf(branch) - before;
  }

 private:
  void PutNext() {
    if (unsent_ == 0) return;
    const std::string key = absl::StrCat(--unsent_);
    client_->Submit({.type = OperationType::kPut,
                     .key = key,
                     .value = value_,
                     .timeout_ns = kSecond},
                    [this](const client::OperationResult& result) {
                      EXPECT_EQ(result.status, absl::OkStatus());
                      --unanswered_;
                      world_->After(0, [this] { PutNext(); });
                    });
  }

  const std::string value_ = std::string(100, 'v');
  int unsent_ = 0;
  int unanswered_ = 0;
};

TEST_F(LineWaitingTest, OneClientAfterFullLoadWaitsOnlyAtFirst) {
  for (const int64_t jitter_us : {10, 100}) {
    ClusterSetup setup = OnPersistentMemory();
    setup.network.max_delay_ns = jitter_us * kMicrosecond;
    Form(1, setup);
    EXPECT_EQ(Count(kInVain, 1, 100), 0U);
    EXPECT_GT(Count(kPart, 32, 2000), 20U);
    Count(kInVain, 1, 3);
    EXPECT_EQ(Count(kInVain, 1, 300), 0U);
  }
}

TEST_F(LineWaitingTest, OtherDomainsAndTcpNeverWait) {
  ClusterSetup disk = OnPersistentMemory();
  disk.disk_write_ns = 100 * kMicrosecond;
  ClusterSetup tcp = OnPersistentMemory();
  tcp.network.has_costly_packets = true;
  for (const ClusterSetup& setup : {ClusterSetup(), disk, tcp}) {
    Form(1, setup);
    EXPECT_EQ(Count(kInVain, 4, 300), 0U);
    EXPECT_EQ(Count(kPart, 32, 1000), 0U);
  }
}

}  // namespace
}  // namespace whale::sim::whole_lines_test
