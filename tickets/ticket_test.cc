#include "tickets/ticket.h"

#include <cstring>
#include <string>

#include "absl/strings/escaping.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::tickets::ticket_test {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kClient = 77;

Secret Seed(uint8_t byte) {
  Secret seed;
  seed.fill(byte);
  return seed;
}

KeyRing RingOf(const Secret& seed, uint32_t first, uint32_t last) {
  proto::TicketKeys keys;
  for (uint32_t number = first; number <= last; ++number) {
    const Key key = MakeKey(seed, number);
    proto::TicketKey* added = keys.add_keys();
    added->set_number(number);
    added->set_secret(key.secret.data(), key.secret.size());
  }
  keys.set_signs_with(last);
  return KeyRing(keys);
}

wire::Hello ClientHello() {
  wire::Hello hello{};
  hello.magic = wire::kHelloMagic;
  hello.purpose = wire::Purpose::kClient;
  std::memset(hello.cluster_uuid, 'c', sizeof(hello.cluster_uuid));
  hello.to_server = 1;
  hello.to_incarnation = 1000;
  hello.nonce = 5;
  return hello;
}

wire::Hello ServerHello(uint32_t from) {
  wire::Hello hello = ClientHello();
  hello.purpose = wire::Purpose::kDelivery;
  hello.from_server = from;
  hello.from_incarnation = 2000;
  return hello;
}

class TicketTest : public ::testing::Test {
 protected:
  static Pass PassFor(wire::Role role, uint64_t holder) {
    return MakePass(MakeKey(Seed(1), 2), role, holder);
  }
  std::string Refusal(const wire::Hello& hello) const {
    return std::string(CheckHello(ring_, hello).status().message());
  }

  const KeyRing ring_ = RingOf(Seed(1), 1, 2);
};

TEST_F(TicketTest, HolderIsLetInAndGetsAProvedAnswer) {
  const Pass pass = PassFor(wire::Role::kWriter, kClient);
  wire::Hello hello = ClientHello();
  Prove(pass, &hello);
  const auto secret = CheckHello(ring_, hello);
  ASSERT_TRUE(secret.ok()) << secret.status();
  wire::Hello answer = ServerHello(1);
  ProveAnswer(*secret, hello, &answer);
  EXPECT_TRUE(IsProvedAnswer(pass.secret, hello, answer));
}

TEST_F(TicketTest, EveryByteOfAHelloIsCovered) {
  wire::Hello hello = ClientHello();
  Prove(PassFor(wire::Role::kReader, kClient), &hello);
  for (size_t i = 0; i < sizeof(hello); ++i) {
    wire::Hello changed = hello;
    reinterpret_cast<uint8_t*>(&changed)[i] ^= 1;
    EXPECT_FALSE(CheckHello(ring_, changed).ok()) << "byte " << i;
  }
}

TEST_F(TicketTest, EveryByteOfAnAnswerIsCovered) {
  const Pass pass = PassFor(wire::Role::kReader, kClient);
  wire::Hello hello = ClientHello();
  Prove(pass, &hello);
  wire::Hello answer = ServerHello(1);
  ProveAnswer(pass.secret, hello, &answer);
  for (size_t i = 0; i < sizeof(answer); ++i) {
    wire::Hello changed = answer;
    reinterpret_cast<uint8_t*>(&changed)[i] ^= 1;
    EXPECT_FALSE(IsProvedAnswer(pass.secret, hello, changed)) << "byte " << i;
  }
}

TEST_F(TicketTest, AnswerToAnotherHelloProvesNothing) {
  const Pass pass = PassFor(wire::Role::kReader, kClient);
  wire::Hello first = ClientHello();
  Prove(pass, &first);
  wire::Hello answer = ServerHello(1);
  ProveAnswer(pass.secret, first, &answer);
  wire::Hello second = ClientHello();
  ++second.nonce;
  Prove(pass, &second);
  EXPECT_FALSE(IsProvedAnswer(pass.secret, second, answer));
}

TEST_F(TicketTest, ServerWithoutTheKeyCannotAnswer) {
  const Pass pass = PassFor(wire::Role::kReader, kClient);
  wire::Hello hello = ClientHello();
  Prove(pass, &hello);
  wire::Hello answer = ServerHello(1);
  const Pass guess =
      MakePass(MakeKey(Seed(9), 2), wire::Role::kReader, kClient);
  ProveAnswer(guess.secret, hello, &answer);
  EXPECT_FALSE(IsProvedAnswer(pass.secret, hello, answer));
  // Nor by sending the hello back.
  EXPECT_FALSE(IsProvedAnswer(pass.secret, hello, hello));
}

TEST_F(TicketTest, RefusalSaysWhatIsWrongWithTheTicket) {
  wire::Hello hello = ClientHello();
  EXPECT_THAT(Refusal(hello), HasSubstr("shows no ticket"));
  Prove(MakePass(MakeKey(Seed(9), 2), wire::Role::kWriter, kClient), &hello);
  EXPECT_THAT(Refusal(hello), HasSubstr("not of this cluster's coordinator"));
  Prove(MakePass(MakeKey(Seed(1), 3), wire::Role::kWriter, kClient), &hello);
  EXPECT_THAT(Refusal(hello), HasSubstr("does not have the key"));
  Prove(MakePass(MakeKey(Seed(1), 1), wire::Role::kWriter, kClient), &hello);
  EXPECT_EQ(Refusal(hello), "");
  EXPECT_THAT(
      std::string(CheckHello(RingOf(Seed(1), 2, 3), hello).status().message()),
      HasSubstr("has ended"));
  EXPECT_THAT(std::string(CheckHello(KeyRing(), hello).status().message()),
              HasSubstr("no keys"));
}

TEST_F(TicketTest, ClientIsNoServerAndAServerIsOnlyItself) {
  wire::Hello hello = ServerHello(3);
  Prove(PassFor(wire::Role::kServer, 3), &hello);
  EXPECT_EQ(Refusal(hello), "");
  Prove(PassFor(wire::Role::kServer, 2), &hello);
  EXPECT_THAT(Refusal(hello), HasSubstr("another role"));
  for (const wire::Role role : {wire::Role::kReader, wire::Role::kWriter}) {
    Prove(PassFor(role, 3), &hello);
    EXPECT_THAT(Refusal(hello), HasSubstr("another role"));
  }
  hello = ClientHello();
  Prove(PassFor(wire::Role::kServer, 3), &hello);
  EXPECT_THAT(Refusal(hello), HasSubstr("another role"));
  hello = ClientHello();
  hello.from_server = 1;
  Prove(PassFor(wire::Role::kWriter, kClient), &hello);
  EXPECT_THAT(Refusal(hello), HasSubstr("another role"));
  // Numbers that no client can have.
  for (const uint64_t holder : {uint64_t{0}, wire::kMaxClient + 1}) {
    hello = ClientHello();
    Prove(PassFor(wire::Role::kWriter, holder), &hello);
    EXPECT_THAT(Refusal(hello), HasSubstr("another role"));
  }
}

// Other releases must compute the same. The value is that of Python's hmac.
TEST_F(TicketTest, CodeIsTheHmacOfPurposeAndParts) {
  const Secret code = Code(
      Seed(7), CodeFor::kHello,
      {std::as_bytes(std::span("a", 1)), std::as_bytes(std::span("bc", 2))});
  EXPECT_EQ(absl::BytesToHexString(std::string(code.begin(), code.end())),
            "f55d2d61b3c68d21c46a12cbd48ca029c82d8656430decd1c8976435c5dde5c7");
}

TEST_F(TicketTest, SecretsDifferByClientRoleAndKey) {
  const Pass pass = PassFor(wire::Role::kReader, kClient);
  EXPECT_NE(pass.secret, PassFor(wire::Role::kReader, kClient + 1).secret);
  EXPECT_NE(pass.secret, PassFor(wire::Role::kWriter, kClient).secret);
  EXPECT_NE(pass.secret,
            MakePass(MakeKey(Seed(1), 1), wire::Role::kReader, kClient).secret);
}

TEST_F(TicketTest, RenewalNeedsTheSecretAndATicketThatHasNotEnded) {
  const Pass pass = PassFor(wire::Role::kWriter, kClient);
  const proto::GetTicketRequest request = RenewalOf(pass);
  EXPECT_EQ(RenewedClient(ring_, request), kClient);
  EXPECT_EQ(RenewedClient(RingOf(Seed(1), 3, 4), request), std::nullopt);
  EXPECT_EQ(RenewedClient(ring_, {}), std::nullopt);
  for (size_t i = 0; i < request.ticket().size(); ++i) {
    proto::GetTicketRequest changed = request;
    (*changed.mutable_ticket())[i] ^= 1;
    EXPECT_EQ(RenewedClient(ring_, changed), std::nullopt) << "byte " << i;
  }
  proto::GetTicketRequest changed = request;
  changed.mutable_proof()->back() ^= 1;
  EXPECT_EQ(RenewedClient(ring_, changed), std::nullopt);
  // Servers make their own.
  EXPECT_EQ(RenewedClient(ring_, RenewalOf(PassFor(wire::Role::kServer, 1))),
            std::nullopt);
}

TEST_F(TicketTest, MalformedRepliesAreNoPass) {
  const Pass pass = PassFor(wire::Role::kWriter, kClient);
  proto::TicketReply reply;
  PutPass(pass, &reply);
  ASSERT_TRUE(PassOf(reply).has_value());
  EXPECT_EQ(PassOf(reply)->secret, pass.secret);
  reply.mutable_secret()->pop_back();
  EXPECT_FALSE(PassOf(reply).has_value());
  EXPECT_FALSE(PassOf({}).has_value());
}

}  // namespace
}  // namespace whale::tickets::ticket_test
