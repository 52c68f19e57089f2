#include "node/leases/read_tickets.h"

#include <gtest/gtest.h>

namespace whale::node::read_tickets_test {
namespace {

TEST(ReadTicketsTest, ReadNeedsAllPeersInARoundThatBeganAfterIt) {
  ReadTickets tickets(2);
  const uint64_t first = tickets.Take();
  const uint64_t second = tickets.Take();
  const uint64_t round = tickets.newest();
  const uint64_t late = tickets.Take();
  tickets.Confirm(0, round);
  EXPECT_FALSE(tickets.IsConfirmed(first));
  tickets.Confirm(1, round);
  EXPECT_TRUE(tickets.IsConfirmed(first));
  EXPECT_TRUE(tickets.IsConfirmed(second));
  EXPECT_FALSE(tickets.IsConfirmed(late));
  EXPECT_FALSE(tickets.IsConfirmedBy(0, late));
}

}  // namespace
}  // namespace whale::node::read_tickets_test
