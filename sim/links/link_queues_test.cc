#include "sim/links/link_queues.h"

#include <gtest/gtest.h>

#include <map>

namespace whale::sim::link_queues_test {
namespace {

// The link sends a kilobyte in a millisecond.
class LinkQueuesTest : public ::testing::Test {
 protected:
  void Send(LinkQueues& links, uint64_t connection, uint64_t kilobytes) {
    links.Transmit(1, fabric::ConnectionId{connection}, 0, kilobytes * 1000,
                   [this, connection](int64_t left_ns) {
                     EXPECT_GE(left_ns, world_.now_ns());
                     left_ms_[connection] =
                         static_cast<double>(left_ns) / kMillisecond;
                   });
  }

  World world_{1};
  LinkOptions options_{.bytes_per_second = 1'000'000};
  std::map<uint64_t, double> left_ms_;  // of each connection's last request
};

TEST_F(LinkQueuesTest, ConnectionsShareTheRate) {
  LinkQueues links(&world_, options_);
  Send(links, 1, 1000);
  Send(links, 2, 100);
  Send(links, 3, 0);
  world_.RunUntil(2 * kSecond);
  EXPECT_NEAR(left_ms_[1], 1100, 1);
  EXPECT_NEAR(left_ms_[2], 200, 10);
  EXPECT_NEAR(left_ms_[3], 5, 1);
}

TEST_F(LinkQueuesTest, WithoutTurnsOneConnectionStarvesAnother) {
  options_.takes_turns = false;
  LinkQueues links(&world_, options_);
  Send(links, 1, 1000);
  Send(links, 2, 100);
  EXPECT_NEAR(left_ms_[2], 1100, 1);
}

TEST_F(LinkQueuesTest, DeadConnectionFreesTheLink) {
  LinkQueues links(&world_, options_);
  Send(links, 1, 1000);
  Send(links, 2, 100);
  links.Drop(1, fabric::ConnectionId{1});
  world_.RunUntil(2 * kSecond);
  EXPECT_FALSE(left_ms_.contains(1));
  EXPECT_NEAR(left_ms_[2], 100, 10);
}

}  // namespace
}  // namespace whale::sim::link_queues_test
