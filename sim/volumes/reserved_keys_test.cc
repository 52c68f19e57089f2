// What servers do with keys of the reserved prefix.
#include "common/reserved_keys.h"

#include <gtest/gtest.h>

#include <string>

#include "client/base/key_list.h"
#include "sim/cluster_fixture.h"
#include "volume/core/head.h"
#include "volume/core/layout.h"

namespace whale::sim::reserved_keys_test {
namespace {

class ReservedKeysTest : public ClusterTest {
 protected:
  void FormSmall(bool evicts) {
    Form(1, {.shards = 1, .segment_bytes = 32 << 10, .evicts = evicts});
    Run(kSecond);
  }
  // The log is cleaned several times.
  void Churn(int keys) {
    for (int i = 0; i < 400; ++i) {
      ASSERT_TRUE(
          Put("key" + std::to_string(i % keys), std::string(4000, 'v')).ok());
    }
  }
  wire::KeyCount Count(bool with_reserved) {
    const client::OperationResult page =
        Do({.type = OperationType::kList,
            .list_mode = wire::ListMode::kCount,
            .with_reserved = with_reserved});
    EXPECT_TRUE(page.status.ok()) << page.status;
    if (!page.status.ok()) return {};
    return client::CountIn(page.value).value_or(wire::KeyCount());
  }
  uint64_t ReportedVolumes() {
    Run(kSecond);
    return cluster_->server(0).server()->last_report().shards(0).volumes();
  }

  const volume::Layout layout_{.name = "v"};
};

TEST_F(ReservedKeysTest, CountsStayRightThroughCleaningAndARestart) {
  FormSmall(/*evicts=*/false);
  const std::string live = volume::EncodeHead({.contents = volume::Contents()});
  const std::string other = std::string(kReservedPrefix) + "x";
  ASSERT_TRUE(Put(layout_.HeadKey(), live).ok());
  ASSERT_TRUE(Put(layout_.HeadKey(), live).ok());
  ASSERT_TRUE(Put(layout_.SlotKey(0), live).ok());
  ASSERT_TRUE(Do(OperationType::kDelete, layout_.SlotKey(0), "").status.ok());
  ASSERT_TRUE(Put("\xff is no reserved key", "").ok());
  PutAll({other}, "", /*lifetime_ms=*/3'600'000);
  Churn(/*keys=*/3);
  for (size_t i = 0; i < 3; ++i) cluster_->CrashServer(i, /*power=*/false);
  for (size_t i = 0; i < 3; ++i) cluster_->StartServer(i);

  EXPECT_EQ(ReportedVolumes(), 1u);
  EXPECT_EQ(Count(/*with_reserved=*/false).keys, 4u);
  EXPECT_EQ(Count(/*with_reserved=*/false).expiring_keys, 0u);
  EXPECT_EQ(Count(/*with_reserved=*/true).keys, 6u);
  EXPECT_EQ(Count(/*with_reserved=*/true).expiring_keys, 1u);
  ASSERT_TRUE(Put(layout_.HeadKey(), volume::EncodeHead({})).ok());
  EXPECT_EQ(ReportedVolumes(), 0u);
}

TEST_F(ReservedKeysTest, EvictionPassesOverVolumes) {
  FormSmall(/*evicts=*/true);
  ASSERT_TRUE(Put(layout_.SlotKey(0), "oldest").ok());
  ASSERT_TRUE(Put("plain", "old").ok());
  Churn(/*keys=*/400);
  EXPECT_TRUE(absl::IsNotFound(Get("plain").status()));
  EXPECT_TRUE(Get(layout_.SlotKey(0)).ok());
}

}  // namespace
}  // namespace whale::sim::reserved_keys_test
