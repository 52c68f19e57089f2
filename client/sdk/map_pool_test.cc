#include "client/sdk/map_pool.h"

#include <gtest/gtest.h>

namespace whale::client::map_pool_test {
namespace {

struct Waiter {
  bool Join(MapPool& pool, uint64_t known_version) {
    return pool.Join(this, known_version, [this](const MapPool::Reply& reply) {
      code = reply.status().code();
    });
  }
  absl::StatusCode code = absl::StatusCode::kUnknown;
};

TEST(MapPoolTest, OnlyEqualClientsShareAPool) {
  const auto pool = MapPool::Of("one");
  EXPECT_EQ(MapPool::Of("one"), pool);
  EXPECT_NE(MapPool::Of("other"), pool);
}

TEST(MapPoolTest, OneAsksForAllThatKnowTheSameMap) {
  MapPool pool;
  Waiter first, second, behind;
  EXPECT_TRUE(first.Join(pool, 7));
  EXPECT_FALSE(second.Join(pool, 7));
  EXPECT_TRUE(behind.Join(pool, 6));
  pool.Finish(7, proto::ClusterMap());
  EXPECT_EQ(first.code, absl::StatusCode::kOk);
  EXPECT_EQ(second.code, absl::StatusCode::kOk);
  EXPECT_EQ(behind.code, absl::StatusCode::kUnknown);
  EXPECT_TRUE(second.Join(pool, 7));
}

TEST(MapPoolTest, OthersRetryWhenTheAskerIsClosed) {
  MapPool pool;
  Waiter first, second;
  first.Join(pool, 7);
  second.Join(pool, 7);
  pool.Leave(&first);
  pool.Finish(7, absl::CancelledError("closed"));
  EXPECT_EQ(first.code, absl::StatusCode::kUnknown);
  EXPECT_EQ(second.code, absl::StatusCode::kUnavailable);
}

}  // namespace
}  // namespace whale::client::map_pool_test
