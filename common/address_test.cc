#include "common/address.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace whale::address_test {
namespace {

using testing::HasSubstr;

std::string Refusal(std::string_view text) {
  return std::string(ParseHostPort(text).status().message());
}

TEST(ParseHostPort, NamesAndBothKindsOfIpAddressesAreRead) {
  for (const char* text : {"127.0.0.1:7400", "host-1.example:1", "[::1]:65535",
                           "[fe80::1%eth0]:7400", "whale_1:7400"}) {
    const auto parsed = ParseHostPort(text);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->Text(), text);
  }
  EXPECT_EQ(ParseHostPort("[::1]:7400")->host, "::1");
  EXPECT_EQ(ParseHostPort("[::1]:7400")->port, 7400);
}

TEST(ParseHostPort, AnythingElseIsRefused) {
  for (const char* text : {"",
                           ":",
                           "host",
                           "host:",
                           ":7400",
                           "host:0",
                           "host:65536",
                           "host:x",
                           "host:+1",
                           "host: 1",
                           "host:007400",
                           "[::1]",
                           "[::1]7400",
                           "[::1]:",
                           "[host]:1",
                           "::1",
                           "::1:7400",
                           "a:b:1",
                           "http://host:7400",
                           "a b:1",
                           "user@host:1",
                           "*:7400"}) {
    EXPECT_THAT(Refusal(text), HasSubstr("is not HOST:PORT; ")) << text;
  }
}

TEST(ParseHostPort, TheMessageSaysHowToWriteIt) {
  EXPECT_THAT(Refusal("::1"), HasSubstr("in brackets: [::1]:7400"));
  EXPECT_THAT(Refusal("myhost"), HasSubstr("as in myhost:7400"));
  EXPECT_THAT(Refusal("[::1]"), HasSubstr("as in [::1]:7400"));
  EXPECT_THAT(Refusal("host:70000"), HasSubstr("from 1 to 65535"));
}

TEST(ParseHostPort, PortZeroIsReadWhereItIsAllowed) {
  EXPECT_EQ(ParseHostPort("10.0.0.1:0", 0)->port, 0);
  EXPECT_FALSE(ParseHostPort("10.0.0.1:0").ok());
}

TEST(ParseHost, BracketsAreOptional) {
  EXPECT_EQ(*ParseHost("::1"), "::1");
  EXPECT_EQ(*ParseHost("[::1]"), "::1");
  EXPECT_EQ(*ParseHost("host"), "host");
  for (const char* text : {"", "[]", "[host]", "host:1", "http://host", "*"}) {
    EXPECT_FALSE(ParseHost(text).ok()) << text;
  }
}

TEST(WithoutPassword, HidesWhateverMayBeASecret) {
  EXPECT_EQ(WithoutPassword("host:1"), "host:1");
  EXPECT_EQ(WithoutPassword("redis://me:a@b@host:1"), "redis://***@host:1");
  EXPECT_EQ(WithoutPassword("me:a@host:1?password=b"), "***@host:1?***");
  EXPECT_EQ(WithoutPassword("redis://host?user=me@example.com&password=a"),
            "redis://***");
  EXPECT_EQ(WithoutPassword("host:1?password=a@b"), "***");
  EXPECT_EQ(WithoutPassword("host:1,password=a,b"), "host:1,password=***");
  EXPECT_EQ(WithoutPassword("host:1,password=a@b"), "***");
  EXPECT_EQ(WithoutPassword("etcd:http://me:a?b@host"), "etcd:http://***");
}

TEST(IsLoopbackHost, OnlyAddressesOfTheLoopbackInterface) {
  for (const char* host : {"localhost", "LocalHost", "127.0.0.1", "127.1.2.3",
                           "::1", "0:0:0:0:0:0:0:1", "::ffff:127.0.0.1"}) {
    EXPECT_TRUE(IsLoopbackHost(host)) << host;
  }
  // The first one is a name that anybody can register.
  for (const char* host : {"127.0.0.1.example.com", "10.0.0.1", "0.0.0.0",
                           "::", "::ffff:10.0.0.1", "host", ""}) {
    EXPECT_FALSE(IsLoopbackHost(host)) << host;
  }
}

}  // namespace
}  // namespace whale::address_test
