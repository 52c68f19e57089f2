// Long messages, and the memory that they may take.
#include <algorithm>
#include <string>
#include <vector>

#include "common/prng.h"
#include "fabric/tcp/test_certificates.h"
#include "fabric/tcp/test_ends.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::long_messages_test {
namespace {

std::string RandomText(Prng& random, size_t bytes) {
  std::string text(bytes, '\0');
  for (char& letter : text) letter = static_cast<char>(random.Next());
  return text;
}

// The parameter says whether there is TLS.
class TcpLongMessagesTest : public testing::TestWithParam<bool> {
 protected:
  TcpLongMessagesTest() {
    if (GetParam()) client_options_.tls = MakeTestTls();
    server_options_ = client_options_;
    server_options_.listen_address = "127.0.0.1:0";
  }

  TcpOptions client_options_;
  TcpOptions server_options_;
  Prng random_{1};
  const std::string longest_ = RandomText(random_, kMaxLongMessageBytes);
};

TEST_P(TcpLongMessagesTest, ArriveIntactAndInOrderHoweverTheyAreSplit) {
  client_options_.limit_transfer = server_options_.limit_transfer =
      [this](size_t wanted) { return 1 + random_.Below(wanted); };
  TestEnd client(client_options_), server(server_options_);
  client.ConnectTo(server);
  std::vector<std::string> sent;
  while (server.messages.size() < 200) {
    for (int i = 0; i < 3 && sent.size() < 200 && client.HasRoom(0); ++i) {
      const size_t bytes = random_.Chance(0.2)
                               ? kMaxLongMessageBytes
                               : random_.Below(kMaxLongMessageBytes);
      client.Send(0, sent.emplace_back(RandomText(random_, bytes)));
    }
    client.Poll();
    server.Poll();
    ASSERT_EQ(server.ended, 0);
  }
  EXPECT_TRUE(server.messages == sent);
}

TEST_P(TcpLongMessagesTest, WriteThatOnlyFreesItsSourceCompletesOnceItIsSent) {
  server_options_.limit_transfer = [this](size_t wanted) {
    return 1 + random_.Below(wanted);
  };
  std::string source(4 << 20, '\0');
  std::string target = source;
  TestEnd client(client_options_), server(server_options_);
  client.ConnectTo(server);
  const auto add = [](TestEnd& end, std::string& memory) {
    return end.fabric
        ->Register({reinterpret_cast<std::byte*>(memory.data()), memory.size()},
                   {true, true})
        .value();
  };
  add(server, source);
  const Grant grant =
      client.fabric->MakeGrant(add(client, target), 0, target.size());
  char letter = 'a';
  const auto write = [&](uint32_t bytes, bool client_polls,
                         bool after_unsignaled) {
    std::fill_n(source.begin(), bytes, ++letter);
    std::vector<WorkRequest> writes(after_unsignaled ? 2 : 1,
                                    {.local = source.data(),
                                     .length_bytes = bytes,
                                     .only_frees_source = true,
                                     .remote_key = grant.key,
                                     .remote_address = grant.address});
    writes.back().signaled = true;
    ASSERT_EQ(server.fabric->Post(server.connections[0], writes),
              PostResult::kOk);
    for (server.completed = 0; server.completed == 0; server.Poll()) {
      if (client_polls) client.Poll();
    }
    std::fill_n(source.begin(), bytes, '!');
    while (target[bytes - 1] != letter && target[bytes - 1] != '!')
      client.Poll();
    EXPECT_EQ(std::count(target.begin(), target.end(), letter), bytes);
  };
  write(100, /*client_polls=*/false, /*after_unsignaled=*/false);
  write(3000, /*client_polls=*/false, /*after_unsignaled=*/false);
  write(3000, /*client_polls=*/true, /*after_unsignaled=*/true);
  write(4 << 20, /*client_polls=*/true, /*after_unsignaled=*/false);
}

TEST_P(TcpLongMessagesTest, EndAConnectionThatHasNotAllowedThem) {
  TestEnd client(client_options_), server(server_options_);
  server.allows_long = false;
  client.ConnectTo(server);
  EXPECT_FALSE(server.HasRoom(0));
  client.Send(0, longest_);
  while (server.ended == 0 && server.messages.empty()) server.Poll();
  EXPECT_TRUE(server.messages.empty());
}

TEST_P(TcpLongMessagesTest, PeersThatDoNotReadUseUpTheBudgetOfAll) {
  server_options_.long_message_bytes = 256 * 1024;
  TestEnd client(client_options_), server(server_options_);
  constexpr size_t kConnections = 6;
  for (size_t i = 0; i < kConnections; ++i) client.ConnectTo(server);
  size_t sent = 0;
  for (size_t i = 0; i + 1 < kConnections; ++i) {
    for (; server.HasRoom(i); ++sent) server.Send(i, longest_);
    EXPECT_TRUE(i > 0 || server.HasRoom(kConnections - 1));
  }
  EXPECT_FALSE(server.HasRoom(kConnections - 1));
  server.Send(kConnections - 1, "short");
  while (client.messages.size() <= sent) {
    client.Poll();
    server.Poll();
  }
  EXPECT_EQ(client.cut, 0);
  for (size_t i = 0; i < kConnections; ++i) EXPECT_TRUE(server.HasRoom(i));
}

TEST_P(TcpLongMessagesTest, ClosedConnectionsGiveTheirBudgetBack) {
  server_options_.long_message_bytes = 1;
  TestEnd client(client_options_), server(server_options_);
  client.ConnectTo(server);
  client.ConnectTo(server);
  while (server.HasRoom(0)) server.Send(0, longest_);
  ASSERT_FALSE(server.HasRoom(1));
  server.fabric->Close(server.connections[0]);
  server.Poll();
  EXPECT_TRUE(server.HasRoom(1));
}

TEST_P(TcpLongMessagesTest, AreCutByAServerThatIsShortOfMemory) {
  server_options_.long_message_bytes = 0;
  server_options_.limit_transfer = [](size_t wanted) {
    return std::min<size_t>(wanted, 3000);
  };
  TestEnd client(client_options_), server(server_options_);
  client.ConnectTo(server);
  // With TLS, one read may take a whole buffer, but not both messages.
  client.Send(0, longest_);
  client.Send(0, longest_);
  client.Send(0, "next");
  while (server.messages.size() < 3 && server.ended == 0) {
    client.Poll();
    server.Poll();
  }
  ASSERT_EQ(server.ended, 0);
  EXPECT_GT(server.cut, 0);
  EXPECT_EQ(
      std::ranges::count(server.messages, longest_.substr(0, kMaxMessageBytes)),
      server.cut);
  EXPECT_EQ(server.messages.back(), "next");
}

TEST_P(TcpLongMessagesTest, TakeOneSystemCall) {
  int calls = 0;
  client_options_.limit_transfer = [&calls](size_t wanted) {
    ++calls;
    return wanted;
  };
  TestEnd client(client_options_), server(server_options_);
  client.ConnectTo(server);
  calls = 0;
  client.Send(0, longest_.substr(0, 20'000));
  EXPECT_EQ(calls, 1);
}

INSTANTIATE_TEST_SUITE_P(Tls, TcpLongMessagesTest, testing::Bool());

}  // namespace
}  // namespace whale::fabric::tcp::long_messages_test
