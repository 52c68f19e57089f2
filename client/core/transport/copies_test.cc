// The random bits by which servers tell a client from its copies.
#include "proto/copies.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "client/testing/core_fixture.h"
#include "common/version.h"

namespace whale::client::copies_test {
namespace {

class FreshBitsTest : public CoreTest {
 protected:
  FreshBitsTest() {
    StartCore({.fresh_bits = [] { return ++last_bits_; }});
  }

  static inline uint64_t last_bits_ = 0;
};

TEST_F(FreshBitsTest, StampIsDrawnAfterTheWriteBeganAndStaysForItsRetry) {
  Ready();
  const uint64_t before = last_bits_;
  Put("key", "value");
  const SentRequest first = TakeOne();
  EXPECT_EQ(wire::NumberOf(first.header.request), 2U);
  EXPECT_GT(wire::StampOf(first.header.request), before);
  Reply(first, wire::Result::kEpochEnded);
  EXPECT_EQ(TakeRetry().header.request, first.header.request);
}

TEST_F(FreshBitsTest, LastVersionGetsNoStamps) {
  proto::ClusterMap map = MakeMap(1, 1);
  map.set_cluster_version(kVersion22 - 1);
  fabric_.server(1).hello.version = kVersion22 - 1;
  core_->OnMap(map);
  GiveTicket();
  Put("key", "value");
  const SentRequest first = TakeOne();
  EXPECT_EQ(first.header.request, 1U);
  Reply(first, wire::Result::kEpochEnded);
  core_->OnMap(MakeMap(2, 1));
  EXPECT_EQ(TakeRetry().header.request, 1U);
}

TEST_F(FreshBitsTest, EachAttemptOpensAnotherSession) {
  answer_sessions_ = false;
  core_->OnMap(MakeMap(1, 1));
  GiveTicket();
  Put("key", "value");
  const SentRequest first = TakeOne();
  Reply(first, wire::Result::kEpochEnded);
  const SentRequest second = TakeRetry();
  EXPECT_NE(second.header.session, first.header.session);
  EXPECT_EQ(wire::ClientOf(second.header.session), kClient);
  Reply(second, wire::Result::kOk);
  Run();
  EXPECT_EQ(TakeOne().header.session, second.header.session);
}

}  // namespace
}  // namespace whale::client::copies_test
