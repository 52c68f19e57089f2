// A cluster that is a cache takes any number of puts: old keys make room.
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "tests/support/test_size.h"
#include "whale/client.h"

namespace whale::process_test::cache_test {
namespace {

TEST(Cache, OldKeysMakeRoomForNewOnes) {
  Cluster cluster({"--pool-bytes", "256MiB", "--when-full", "evict"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  std::unique_ptr<Client> client = cluster.Connect();
  ASSERT_NE(client, nullptr);
  const int keys = SampleOrFull(500, 1000);
  const std::string value = MakeValue("cache", 1 << 20);
  const auto key = [](int i) { return absl::StrCat("key", i); };
  int refused = 0;
  for (int i = 0; i < keys; ++i) {
    client->PutAsync(key(i), value, {},
                     [&](const absl::StatusOr<WriteResult>& result) {
                       if (result.ok()) return;
                       ++refused;
                       ADD_FAILURE() << result.status();
                     });
    while (client->in_flight() >= 12) client->Poll(absl::Seconds(1));
    if (refused > 0) return;
  }
  while (client->in_flight() > 0) client->Poll(absl::Seconds(1));

  // Each replica has the newest keys, and none has the oldest ones.
  for (uint32_t replica = 1; replica <= kReplicas; ++replica) {
    for (int i = keys - 10; i < keys; ++i) {
      const auto result = client->Get(key(i), {.replica = replica});
      ASSERT_TRUE(result.ok()) << key(i) << ": " << result.status();
      EXPECT_TRUE(result->value == value);
    }
    for (int i = 0; i < 100; ++i) {
      const auto result = client->Get(key(i), {.replica = replica});
      EXPECT_TRUE(absl::IsNotFound(result.status())) << key(i);
    }
  }
  client.reset();
  EXPECT_EQ(cluster.Stop(), 0);
}

}  // namespace
}  // namespace whale::process_test::cache_test
