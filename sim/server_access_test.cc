// Clients that speak the protocol themselves and claim what is not theirs.
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "sim/server_fixture.h"

namespace whale::sim::server_access_test {
namespace {

using fabric::ConnectionId;
using ::testing::HasSubstr;

class AccessTest : public ClientsTest {
 protected:
  std::string PutOf(uint64_t session, uint64_t number, std::string_view value) {
    wire::Request put = Put(session, value.size());
    put.request = number;
    return BytesOf(put) + "k" + std::string(value);
  }
  std::string ShowTicket(uint64_t client, uint32_t key) {
    wire::Request request = Request(wire::RequestType::kShowTicket, 0);
    request.value_bytes = sizeof(wire::Hello);
    return BytesOf(request) +
           BytesOf(TestClientHello(server_, client, wire::Role::kWriter, key));
  }
  void SendKeys(uint32_t newest) {
    proto::Directive directive = Directive();
    SetTestKeys(newest, &directive);
    server_.OnDirective(directive);
    Run(10 * kMillisecond);
  }
};

TEST_F(AccessTest, SessionOfAnotherClientCannotBeUsed) {
  Neighbour victim(&world_, &network_, 101);
  Neighbour thief(&world_, &network_, 102);
  const ConnectionId own = ConnectClient(victim, 1);
  const ConnectionId other = ConnectClient(thief, 2);
  const uint64_t session = wire::SessionOf(1, 1);
  ASSERT_EQ(Ask(victim, own, OpenSession(session)), wire::Result::kOk);
  ASSERT_EQ(Ask(victim, own, PutOf(session, 1, "first")), wire::Result::kOk);
  // It would take the victim's next numbers, and make its writes vanish.
  for (uint64_t number = 2; number < 40; ++number) {
    EXPECT_EQ(Ask(thief, other, PutOf(session, number, "stolen")),
              wire::Result::kForbidden);
  }
  for (const uint64_t guess :
       {uint64_t{0}, uint64_t{1}, session + 1, UINT64_MAX}) {
    EXPECT_EQ(Ask(thief, other, OpenSession(guess)), wire::Result::kForbidden);
  }
  ASSERT_EQ(Ask(victim, own, PutOf(session, 2, "second")), wire::Result::kOk);
  Ask(victim, own, Get("k"));
  EXPECT_THAT(victim.messages().back(), testing::EndsWith("second"));
}

TEST_F(AccessTest, ReaderWritesNothingOnAnyPath) {
  Neighbour writer(&world_, &network_, 101);
  const ConnectionId to_writer = ConnectClient(writer, 1);
  const uint64_t open = wire::SessionOf(1, 1);
  ASSERT_EQ(Ask(writer, to_writer, OpenSession(open)), wire::Result::kOk);
  Neighbour reader(&world_, &network_, 102);
  const ConnectionId connection =
      reader.Connect(1, TestClientHello(server_, 2, wire::Role::kReader));
  for (const uint64_t session :
       {uint64_t{0}, open, wire::SessionOf(2, 1), UINT64_MAX}) {
    for (const wire::RequestType type :
         {wire::RequestType::kPut, wire::RequestType::kCompareAndPut,
          wire::RequestType::kDelete, wire::RequestType::kDeleteIf,
          wire::RequestType::kSetLifetime, wire::RequestType::kIncrement,
          wire::RequestType::kAppend, wire::RequestType::kOpenSession,
          wire::RequestType::kKeepAlive}) {
      const bool keyed = type <= wire::RequestType::kDeleteIf ||
                         type == wire::RequestType::kSetLifetime ||
                         type >= wire::RequestType::kIncrement;
      wire::Request request = Request(type, keyed ? 1 : 0);
      request.session = session;
      request.request = 1;
      EXPECT_EQ(Ask(reader, connection, BytesOf(request) + (keyed ? "k" : "")),
                wire::Result::kForbidden)
          << "type " << static_cast<int>(type) << ", session " << session;
    }
  }
  // A ticket with more rights is for a connection of its own.
  EXPECT_EQ(Ask(reader, connection, ShowTicket(2, 1)),
            wire::Result::kForbidden);
  EXPECT_EQ(Ask(reader, connection, Get("k")), wire::Result::kNotFound);
}

TEST_F(AccessTest, TicketOfAnotherServerOrClusterIsRefused) {
  Neighbour client(&world_, &network_, 101);
  wire::Hello hello = TestClientHello(server_, 1);
  // Taken from the way to another server, and sent here.
  hello.to_server = 2;
  tickets::Prove(tickets::MakePass(TestKey(), wire::Role::kWriter, 1), &hello);
  EXPECT_THAT(client.Refusal(1, BytesOf(hello)), HasSubstr("another server"));
  hello.to_server = 1;
  EXPECT_THAT(client.Refusal(1, BytesOf(hello)),
              HasSubstr("did not write this hello"));
  hello = TestClientHello(server_, 1);
  tickets::Prove(tickets::MakePass({.number = 1}, wire::Role::kWriter, 1),
                 &hello);
  EXPECT_THAT(client.Refusal(1, BytesOf(hello)),
              HasSubstr("not of this cluster's coordinator"));
  const wire::Hello none = TestHello(server_, wire::Purpose::kClient);
  EXPECT_THAT(client.Refusal(1, BytesOf(none)), HasSubstr("no ticket"));
  EXPECT_THAT(client.Refusal(1, BytesOf(TestClientHello(
                                    server_, 1, wire::Role::kWriter, 2))),
              HasSubstr("try again"));
  SendKeys(3);
  EXPECT_THAT(client.Refusal(1, BytesOf(TestClientHello(server_, 1))),
              HasSubstr("has ended"));
  EXPECT_EQ(server_.server()->counters().connections, 0);
}

TEST_F(AccessTest, ConnectionEndsWithItsTicketUnlessItWasShownANewerOne) {
  Neighbour renewing(&world_, &network_, 101);
  Neighbour idle(&world_, &network_, 102);
  const ConnectionId connection = ConnectClient(renewing, 1);
  ConnectClient(idle, 2);
  EXPECT_EQ(Ask(renewing, connection, ShowTicket(1, 2)),
            wire::Result::kForbidden)
      << "the server does not have that key yet";
  SendKeys(2);
  EXPECT_EQ(server_.server()->last_report().ticket_key(), 2u);
  EXPECT_EQ(server_.server()->counters().connections, 2);
  EXPECT_EQ(Ask(renewing, connection, ShowTicket(2, 2)),
            wire::Result::kForbidden)
      << "of another client";
  EXPECT_EQ(Ask(renewing, connection, ShowTicket(1, 2)), wire::Result::kOk);
  SendKeys(3);
  EXPECT_EQ(server_.server()->counters().connections, 1);
  EXPECT_EQ(Ask(renewing, connection, Get("k")), wire::Result::kNotFound);
  idle.Poll();
  EXPECT_EQ(idle.disconnected(), 1);
}

}  // namespace
}  // namespace whale::sim::server_access_test
