// When the peer sees messages that have not been flushed.
#include <cstddef>
#include <utility>

#include "fabric/shm/test_support.h"
#include "gtest/gtest.h"

namespace whale::fabric::shm::messages_test {
namespace {

TEST(ShmMessagesTest, LongBatchIsShownInPartsBeforeItsFlush) {
  for (const auto& [bytes, shown] :
       {std::pair<size_t, size_t>{100, 8}, {800, 10}, {2000, 11}}) {
    const TemporaryDirectory directory;
    Party receiver(directory / "socket");
    Party sender("");
    const ConnectionId id =
        sender.fabric().Connect(receiver.fabric().address(), {});
    while (receiver.seen().empty()) {
      sender.Poll();
      receiver.Poll();
    }
    receiver.fabric().Accept(receiver.seen().front().event.connection, {});
    receiver.Await(EventKind::kConnected);
    sender.Await(EventKind::kConnected);
    receiver.seen().clear();
    for (int i = 0; i < 11; ++i) {
      ASSERT_NE(sender.fabric().BeginMessage(id, bytes), nullptr);
      sender.fabric().EndMessage(id, bytes);
    }
    receiver.Poll();
    EXPECT_EQ(receiver.seen().size(), shown) << bytes;
    sender.fabric().FlushMessages();
    receiver.Poll();
    EXPECT_EQ(receiver.seen().size(), 11U) << bytes;
  }
}

}  // namespace
}  // namespace whale::fabric::shm::messages_test
