#include "node/clients/long_gets.h"

#include <gtest/gtest.h>

#include <string>

namespace whale::node::long_gets_test {
namespace {

bool Admit(LongGets& gets, uint64_t client, uint64_t value_bytes,
           uint64_t turn) {
  const std::string key = "key" + std::to_string(client);
  ClientRequest request{};
  request.connection = {client};
  request.key = key;
  return gets.Admit(request, value_bytes, turn);
}

std::string NextKey(LongGets& gets, uint64_t turn) {
  return gets.Next(turn).value_or(LongGets::Waiting()).key;
}

TEST(LongGetsTest, EachTurnServesOneLargestValueInTheOrderOfArrival) {
  LongGets gets;
  EXPECT_TRUE(Admit(gets, 1, kMaxValueBytes, /*turn=*/1));
  EXPECT_FALSE(Admit(gets, 2, kMaxValueBytes, /*turn=*/1));
  EXPECT_EQ(NextKey(gets, 1), "");
  EXPECT_FALSE(Admit(gets, 3, kMaxValueBytes, /*turn=*/2));
  EXPECT_EQ(NextKey(gets, 2), "key2");
  EXPECT_EQ(NextKey(gets, 2), "");
  EXPECT_EQ(NextKey(gets, 3), "key3");
  EXPECT_TRUE(gets.empty());
}

TEST(LongGetsTest, GetsOfALostClientAreForgotten) {
  LongGets gets;
  for (const uint64_t client : {1, 2, 3, 2}) Admit(gets, client, kMiB, 1);
  gets.OnConnectionLost({2});
  EXPECT_EQ(NextKey(gets, 2), "key3");
  EXPECT_TRUE(gets.empty());
}

}  // namespace
}  // namespace whale::node::long_gets_test
