#include "control/rpc/security.h"

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::security_test {
namespace {

using ::testing::HasSubstr;

TEST(Tokens, OneRolePerLine) {
  const auto tokens = ParseTokens(
      "# of this cluster\nadmin 0123456789abcdef\n\n"
      "read-only  fedcba9876543210 # dashboards\n");
  ASSERT_TRUE(tokens.ok()) << tokens.status();
  EXPECT_EQ(tokens->at("0123456789abcdef"), Role::kAdmin);
  EXPECT_EQ(tokens->at("fedcba9876543210"), Role::kReadOnly);
}

TEST(Tokens, LinesMayHaveAnyEnd) {
  for (const char* end : {"\n", "\r\n", "\r"}) {
    const std::string text = absl::StrCat("admin 0123456789abcdef # first", end,
                                          "server fedcba9876543210", end);
    const auto tokens = ParseTokens(text);
    ASSERT_TRUE(tokens.ok()) << tokens.status();
    EXPECT_EQ(tokens->size(), 2u);
    EXPECT_THAT(ParseTokens(text + "admin").status().ToString(),
                HasSubstr("line 3 "));
  }
}

TEST(Tokens, NonsenseNamesItsLine) {
  const auto wrong = [](std::string_view text) {
    return std::string(ParseTokens(text).status().message());
  };
  EXPECT_THAT(wrong("admin 0123456789abcdef\nroot 0123456789abcdef"),
              HasSubstr("line 2 of the tokens: root is none of"));
  EXPECT_THAT(wrong("admin"), HasSubstr("must be ROLE TOKEN"));
  EXPECT_THAT(wrong("admin short"), HasSubstr("at least 16"));
  EXPECT_THAT(wrong("# nothing\n"), HasSubstr("no token"));
}

TEST(Roles, PermitWhatTheyAreFor) {
  EXPECT_TRUE(Permits(Role::kAdmin, Role::kServer));
  EXPECT_TRUE(Permits(Role::kReadWrite, Role::kReadOnly));
  EXPECT_TRUE(Permits(Role::kServer, Role::kReadOnly));
  EXPECT_FALSE(Permits(Role::kReadOnly, Role::kReadWrite));
  EXPECT_FALSE(Permits(Role::kReadWrite, Role::kServer));
  EXPECT_FALSE(Permits(Role::kServer, Role::kReadWrite));
  EXPECT_FALSE(Permits(Role::kServer, Role::kAdmin));
}

TEST(Plaintext, IsForLoopbackUnlessAllowed) {
  ClientSecurity client;
  for (const char* address :
       {"127.0.0.1:7400", "localhost:1", "[::1]:7400", "127.9.9.9:1"}) {
    EXPECT_TRUE(CheckSecurity(client, address).ok()) << address;
  }
  for (const char* address :
       {"10.0.0.1:7400", "0.0.0.0:7400", "[::]:7400", "whale.example:1"}) {
    EXPECT_THAT(std::string(CheckSecurity(client, address).message()),
                HasSubstr("allow plaintext"))
        << address;
    EXPECT_FALSE(CheckSecurity(ServerSecurity(), address).ok());
  }
  client.allow_plaintext = true;
  EXPECT_TRUE(CheckSecurity(client, "10.0.0.1:7400").ok());
}

TEST(Tls, NeedsAllItsFilesAndTokens) {
  ClientSecurity client;
  client.tls.ca = "ca.pem";
  EXPECT_THAT(std::string(CheckSecurity(client, "10.0.0.1:1").message()),
              HasSubstr("all three"));
  ServerSecurity server;
  server.tls = {"ca.pem", "cert.pem", "key.pem"};
  EXPECT_THAT(std::string(CheckSecurity(server, "10.0.0.1:1").message()),
              HasSubstr("--tokens"));
  server.tokens_file = "tokens";
  EXPECT_TRUE(CheckSecurity(server, "10.0.0.1:1").ok());
}

TEST(Tokens, NameIsNeverWhatMayBeASecret) {
  const auto name = [](const std::string& rest) {
    return TokenNames("admin 0123456789abcdef" + rest).at("0123456789abcdef");
  };
  EXPECT_EQ(name(" # fifteen letters\r\n"), "fifteen letters");
  EXPECT_EQ(name("#shop # was fedcba9876543210"), "shop");
  EXPECT_EQ(name(" # billing-reconciliation\n # name=billing-reconciliation"),
            "billing-reconciliation");
  for (const char* rest :
       {"", " #", " # fedcba9876543210", " # old: fedcba9876543210",
        " # fedcba9876543210\n# name=fedcba", " # name=fedcba9876543210",
        " # 0123456789abcdef\n# name=0123456789abcdef"}) {
    EXPECT_EQ(name(rest), "sha256:9f9f5111") << rest;
  }
}

TEST(Tokens, ErrorOfSwappedWordsHasNoToken) {
  EXPECT_THAT(ParseTokens("0123456789abcdef admin").status().ToString(),
              HasSubstr("line 1 of the tokens: the first word is none of"));
}

}  // namespace
}  // namespace whale::control::security_test
