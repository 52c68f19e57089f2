#include "gateway/state/peers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace whale::gateway::peers_test {
namespace {

using Names = std::vector<std::string>;

class PeersTest : public ::testing::Test {
 protected:
  PeersTest() {
    for (uint64_t i = 0; i < 3; ++i) {
      peers_.push_back({.listed = {absl::StrCat("host", i), 6379},
                        .report = {.id = 100 + i, .is_ready = true}});
    }
  }

  // The masters of 300 clients.
  Names NamedBy(size_t gateway, int64_t served_after_ns = 0) {
    const Chooser chooser = {
        .self = {.listed = {"unlisted", 1}, .report = peers_[gateway].report},
        .served_after_ns = served_after_ns};
    Names names(300);
    for (size_t i = 0; i < names.size(); ++i) {
      names[i] = ChooseMaster(chooser, peers_, absl::StrCat("fd00::", i))
                     .value_or(Master())
                     .address.host;
    }
    return names;
  }

  std::vector<Peer> peers_;
};

TEST_F(PeersTest, GatewaysAgreeAndClientsSpread) {
  const Names names = NamedBy(0);
  std::reverse(peers_.begin(), peers_.end());
  for (size_t i = 0; i < peers_.size(); ++i) {
    EXPECT_EQ(NamedBy(i), names);
    EXPECT_GT(std::ranges::count(names, peers_[i].listed.host), 70);
  }
}

TEST_F(PeersTest, OnlyTheClientsOfALostGatewayMove) {
  const Names before = NamedBy(0);
  peers_[2].report.is_ready = false;
  const Names after = NamedBy(0);
  for (size_t i = 0; i < before.size(); ++i) {
    EXPECT_EQ(before[i] != after[i], before[i] == "host2");
  }
  EXPECT_EQ(NamedBy(1), after);
  EXPECT_EQ(NamedBy(2), after);
}

TEST_F(PeersTest, SilentPeersAreDroppedOnlyByAGatewayThatStillServes) {
  const Names before = NamedBy(0);
  peers_[1].silent_since_ns = peers_[2].silent_since_ns = 50;
  EXPECT_EQ(NamedBy(0, 49), before);
  EXPECT_EQ(NamedBy(0, 51), Names(300, "host0"));
}

TEST_F(PeersTest, IsolatedGatewayPrefersPeersThatWereNotLostBefore) {
  peers_[0].report.is_ready = false;
  peers_[1].silent_since_ns = 10;
  peers_[2].silent_since_ns = 50;
  EXPECT_EQ(NamedBy(0, 49), Names(300, "host2"));
  peers_[2].report.is_ready = false;
  EXPECT_EQ(NamedBy(0, 49), Names(300, "host1"));
  peers_[1].report.is_ready = false;
  EXPECT_EQ(NamedBy(0, 49), Names(300, ""));
}

TEST_F(PeersTest, AllNameTheAdvertisedAddress) {
  peers_[1].report.advertised.host = "public";
  EXPECT_GT(std::ranges::count(NamedBy(0), "public"), 0);
  EXPECT_EQ(NamedBy(0), NamedBy(1));
}

TEST(PeerReportTest, TakesFurtherWordsButNoOtherLines) {
  for (const std::string line : {"7 ready 26379 ::1 6", "8 not-ready 0 * 0"}) {
    EXPECT_EQ(PeerReport::Parse(line + " new").value_or(PeerReport()).Text(),
              line);
  }
  for (const char* line : {"", "OK", "7 ready 1 *", "0 ready 1 * 0",
                           "7 ready 65536 * 0", "7 ready 1 a\nb 0"}) {
    EXPECT_FALSE(PeerReport::Parse(line).has_value()) << line;
  }
}

}  // namespace
}  // namespace whale::gateway::peers_test
