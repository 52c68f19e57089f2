#include "daemon/status/coordinator_page.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <regex>

#include "daemon/status/page_files.h"

namespace whale::daemon::coordinator_page_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using Json = nlohmann::json;

TEST(Page, IsServedWithAllFilesThatItNames) {
  const auto handlers = PageFileHandlers();
  ASSERT_TRUE(handlers.contains("/"));
  const HttpResponse page = handlers.at("/")();
  EXPECT_EQ(page.content_type, "text/html; charset=utf-8");
  EXPECT_THAT(page.body, HasSubstr("<title>Whale</title>"));
  const std::regex reference(R"re((?:src="|href="|from '\./)([^"']+)["'])re");
  int references = 0;
  for (const PageFile& file : PageFiles()) {
    const std::string text(file.content);
    EXPECT_FALSE(text.empty()) << file.name;
    for (std::sregex_iterator it(text.begin(), text.end(), reference), end;
         it != end; ++it, ++references) {
      EXPECT_TRUE(handlers.contains("/" + (*it)[1].str()))
          << file.name << " needs " << (*it)[1];
    }
  }
  EXPECT_GT(references, 10);
}

// Scripts and styles within the page would be refused by browsers, because the
// port forbids them (http_endpoint.cc).
TEST(Page, HasNoScriptOrStyleWithinItself) {
  for (const PageFile& file : PageFiles()) {
    const std::string text(file.content);
    EXPECT_THAT(text, Not(HasSubstr("<script>"))) << file.name;
    EXPECT_THAT(text, Not(HasSubstr(" style="))) << file.name;
    EXPECT_THAT(text, Not(HasSubstr("innerHTML"))) << file.name;
  }
}

TEST(StatusResponse, HidesHashesOfKeys) {
  proto::ClusterStatus status;
  status.mutable_map()->add_shards();
  proto::ShardMissing* missing = status.add_missing();
  missing->set_values(7);
  missing->add_first()->set_key_hash(0xabcdef);
  const HttpResponse response = StatusResponse(status);
  EXPECT_EQ(response.status, 200);
  const Json json = Json::parse(response.body);
  EXPECT_EQ(json["shards"][0]["missing_values"], 7);
  EXPECT_THAT(response.body, Not(HasSubstr("abcdef")));
}

TEST(StatusResponse, OfAStandbyNamesTheLeaderAndItsPage) {
  const absl::Status standby = absl::UnavailableError("stands by");
  const HttpResponse response = StatusResponse(
      standby, {.leader = "[fd00::1]:7400", .leader_http_port = 7409});
  EXPECT_EQ(response.status, 503);
  const Json json = Json::parse(response.body);
  EXPECT_EQ(json["error"], "stands by");
  EXPECT_EQ(json["leader"], "[fd00::1]:7400");
  EXPECT_EQ(json["leader_page"], "http://[fd00::1]:7409/");
  EXPECT_EQ(json["state"], "stands_by");
  EXPECT_EQ(
      Json::parse(
          StatusResponse(standby, {.leader = "a:7400"}).body)["leader_page"],
      "");
  EXPECT_EQ(Json::parse(StatusResponse(standby).body)["state"], "election");
  EXPECT_EQ(Json::parse(
                StatusResponse(absl::DeadlineExceededError("")).body)["state"],
            "hangs");
}

}  // namespace
}  // namespace whale::daemon::coordinator_page_test
