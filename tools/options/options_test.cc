#include "tools/options/options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <map>

#include "common/file_descriptor.h"
#include "tools/options/nearest.h"
#include "tools/options/security_flags.h"

namespace whale::tools::options_test {
namespace {

using testing::HasSubstr;

TEST(TokenFlagTest, TokenFromAPipeServesEachConnection) {
  const std::string token(32, 'a');
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  const FileDescriptor reader(ends[0]);
  ASSERT_EQ(write(FileDescriptor(ends[1]).get(), token.data(), 32), 32);
  SecurityFlags flags;
  flags.token_file = "/dev/fd/" + std::to_string(reader.get());
  for (int i = 0; i < 2; ++i) {
    const auto security = ClientSecurityOf(flags);
    ASSERT_EQ(security.status(), absl::OkStatus());
    EXPECT_EQ(security->token, token);
  }
}

// One command's flags, as `whale serve` might have them.
class OptionsTest : public testing::Test {
 protected:
  OptionsTest() {
    options_.AddBytes("pool-bytes", &pool_bytes_, "size");
    options_.AddDuration("lease", &lease_, "time");
    options_.AddCount("id", &id_, "number", 1, 100);
    options_.AddFlag("json", &json_, "as JSON");
    options_.AddString("dir", &dir_, "where");
    options_.AddList("cluster", &cluster_, "who");
    options_.AddArgument("KEY", &key_, "the key", /*required=*/false);
  }

  absl::Status Resolve(std::vector<std::string> arguments,
                       const std::string& toml = "") {
    std::reverse(arguments.begin(), arguments.end());  // as CLI11 wants them
    app_.parse(arguments);
    auto file = ConfigFile::Parse(toml, "test.toml");
    if (!file.ok()) return file.status();
    return options_.Resolve(
        *file, [this](const std::string& name) -> std::optional<std::string> {
          const auto it = environment_.find(name);
          if (it == environment_.end()) return std::nullopt;
          return it->second;
        });
  }

  uint64_t pool_bytes_ = 1 << 30;
  absl::Duration lease_ = absl::Seconds(2);
  uint32_t id_ = 1;
  bool json_ = false;
  std::string dir_;
  std::string key_;
  std::vector<std::string> cluster_ = {"127.0.0.1:7400"};
  std::map<std::string, std::string> environment_;
  CLI::App app_;
  Options options_{&app_, "serve"};
};

TEST_F(OptionsTest, DefaultsStayWhenNothingIsSaid) {
  ASSERT_TRUE(Resolve({}).ok());
  EXPECT_EQ(pool_bytes_, 1u << 30);
  EXPECT_EQ(lease_, absl::Seconds(2));
  EXPECT_FALSE(json_);
  EXPECT_FALSE(options_.Given("pool-bytes"));
}

TEST_F(OptionsTest, CommandLineBeforeEnvironmentBeforeFileBeforeDefault) {
  const std::string toml = "id = 3\nlease = '3s'\npool-bytes = 3000\n";
  environment_ = {{"WHALE_ID", "2"}, {"WHALE_LEASE", "2s"}};
  ASSERT_TRUE(Resolve({"--id", "1"}, toml).ok());
  EXPECT_EQ(id_, 1u);
  EXPECT_EQ(lease_, absl::Seconds(2));
  EXPECT_EQ(pool_bytes_, 3000u);
  EXPECT_EQ(dir_, "");
  EXPECT_TRUE(options_.Given("id"));
  EXPECT_TRUE(options_.Given("lease"));
  EXPECT_TRUE(options_.Given("pool-bytes"));
  EXPECT_FALSE(options_.Given("dir"));
}

TEST_F(OptionsTest, ACommandsTableWinsOverTheTopOfTheFile) {
  ASSERT_TRUE(Resolve({},
                      "id = 3\ndir = 'top'\n[serve]\nid = 4\n"
                      "[get]\ndir = 'other'\n")
                  .ok());
  EXPECT_EQ(id_, 4u);
  EXPECT_EQ(dir_, "top");
}

TEST_F(OptionsTest, FlagsTakeNoOrExplicitValues) {
  environment_ = {{"WHALE_JSON", "true"}};
  ASSERT_TRUE(Resolve({"--json=false"}).ok());
  EXPECT_FALSE(json_);
  app_.clear();
  ASSERT_TRUE(Resolve({"--json"}).ok());
  EXPECT_TRUE(json_);
  app_.clear();
  environment_ = {};
  ASSERT_TRUE(Resolve({}, "json = true").ok());
  EXPECT_TRUE(json_);
}

TEST_F(OptionsTest, ListsComeWithCommasOrAsTomlLists) {
  ASSERT_TRUE(Resolve({"--cluster", "a:1,b:2"}).ok());
  EXPECT_THAT(cluster_, testing::ElementsAre("a:1", "b:2"));
  app_.clear();
  ASSERT_TRUE(Resolve({}, "cluster = ['c:3', 'd:4']").ok());
  EXPECT_THAT(cluster_, testing::ElementsAre("c:3", "d:4"));
}

TEST_F(OptionsTest, ErrorsNameThePlace) {
  EXPECT_THAT(std::string(Resolve({"--pool-bytes", "much"}).message()),
              HasSubstr("--pool-bytes: \"much\" is not a size"));
  app_.clear();
  environment_ = {{"WHALE_LEASE", "soon"}};
  EXPECT_THAT(std::string(Resolve({}).message()),
              HasSubstr("environment variable WHALE_LEASE"));
  environment_ = {};
  app_.clear();
  EXPECT_THAT(std::string(Resolve({}, "\nid = 101").message()),
              HasSubstr("test.toml:2: id"));
}

// A service named "whale" sets WHALE_PORT, one named "whale-http"
// WHALE_HTTP_PORT.
TEST_F(OptionsTest, VariablesOfServicesAreIgnoredWithAWarning) {
  uint16_t port = 7400;
  std::string report;
  options_.AddCount("port", &port, "number", 1);
  options_.AddString("report", &report, "where to");
  environment_ = {{"WHALE_PORT", "tcp://10.0.0.1:7400"},
                  {"WHALE_PORT_7400_TCP_ADDR", "10.0.0.1"},
                  {"WHALE_SERVICE_HOST", "10.0.0.1"},
                  {"WHALE_REPORT", "tcp://10.0.0.1:7400"}};
  ASSERT_TRUE(Resolve({}, "port = 7500").ok());
  EXPECT_EQ(port, 7500);
  EXPECT_EQ(report, "tcp://10.0.0.1:7400");
  EXPECT_THAT(
      options_.warnings(),
      testing::ElementsAre(HasSubstr("WHALE_PORT=tcp://10.0.0.1:7400")));
  app_.clear();
  environment_ = {{"WHALE_PORT", "http://10.0.0.1"}};
  EXPECT_THAT(std::string(Resolve({}).message()), HasSubstr("WHALE_PORT"));
}

TEST_F(OptionsTest, AddressesAreCheckedWhereTheyAreGiven) {
  std::string listen, host = "127.0.0.1";
  std::vector<std::string> coordinators;
  options_.AddAddress("listen", &listen, "where", /*least_port=*/0);
  options_.AddHost("host", &host, "which");
  options_.AddAddresses("coordinators", &coordinators, "who");
  ASSERT_TRUE(Resolve({"--listen", "[::1]:0", "--host", "[::1]",
                       "--coordinators", "a:1, [::1]:2"})
                  .ok());
  EXPECT_EQ(listen, "[::1]:0");
  EXPECT_EQ(host, "::1");
  EXPECT_THAT(coordinators, testing::ElementsAre("a:1", "[::1]:2"));
  app_.clear();
  EXPECT_THAT(std::string(Resolve({}, "coordinators = ['a:1', 'b']").message()),
              HasSubstr("test.toml:1: coordinators: \"b\" is not HOST:PORT"));
  app_.clear();
  EXPECT_THAT(std::string(Resolve({"--coordinators", ""}).message()),
              HasSubstr("no address is given"));
}

TEST_F(OptionsTest, IgnoredSettingsAreNamedWhereverTheyComeFrom) {
  options_.IgnoredIf({"id", "lease", "dir", "pool-bytes", "json"}, "why",
                     [] { return true; });
  environment_ = {{"WHALE_LEASE", "3s"}, {"WHALE_JSON", "false"}};
  ASSERT_TRUE(
      Resolve({"--id", "2"}, "dir = 'a'\n[serve]\npool-bytes = 1").ok());
  EXPECT_THAT(options_.warnings(),
              testing::UnorderedElementsAre(
                  "warning: --id is ignored: why",
                  "warning: --lease (WHALE_LEASE) is ignored: why",
                  "warning: --dir (test.toml:1) is ignored: why",
                  "warning: --pool-bytes (test.toml:3) is ignored: why"));
}

TEST_F(OptionsTest, UnneededSettingsOfManyCommandsGetNoWarning) {
  options_.UnneededIf({"id", "lease", "dir", "pool-bytes"}, "why",
                      [] { return true; });
  environment_ = {{"WHALE_LEASE", "3s"}};
  ASSERT_TRUE(
      Resolve({"--id", "2"}, "dir = 'a'\n[serve]\npool-bytes = 1").ok());
  EXPECT_THAT(options_.warnings(),
              testing::UnorderedElementsAre(HasSubstr("--id"),
                                            HasSubstr("--pool-bytes")));
}

TEST_F(OptionsTest, OwnTableCountsBehindAnIgnoredVariable) {
  options_.OnlyFromOwnSettings({"id", "dir"});
  environment_ = {{"WHALE_ID", "2"}};
  ASSERT_TRUE(Resolve({}, "dir = 'a'\n[serve]\nid = 3").ok());
  EXPECT_EQ(id_, 3u);
  EXPECT_FALSE(options_.Given("dir"));
  EXPECT_THAT(
      options_.warnings(),
      testing::ElementsAre(HasSubstr("WHALE_ID"), HasSubstr("test.toml:1")));
}

TEST_F(OptionsTest, ListsWithACommonAddressNameOneCluster) {
  const std::vector<std::string> config = {"--config", "test.toml"};
  environment_ = {{"WHALE_CLUSTER", "a:1,localhost:2"}};
  for (const char* same :
       {"cluster = 'A:1'", "cluster = ['b:1', '127.0.0.1:2']", ""}) {
    EXPECT_TRUE(Resolve(config, same).ok()) << same;
    app_.clear();
  }
  EXPECT_THAT(std::string(Resolve(config, "cluster = 'a:2'").message()),
              HasSubstr("test.toml:1 names a:2"));
}

TEST_F(OptionsTest, DefaultDoesNotReplaceTheAddressOfAnAlias) {
  std::vector<std::string> leaders = {"127.0.0.1:7400"};
  options_.AddAddresses("leader", &leaders, "who");
  options_.AddAlias("chief");
  EXPECT_THAT(std::string(Resolve({}, "chief = 'a:1'").message()),
              HasSubstr("test.toml:1 names the cluster a:1"));
  app_.clear();
  EXPECT_TRUE(Resolve({}, "chief = 'localhost:7400'").ok());
  app_.clear();
  environment_ = {{"WHALE_CHIEF", "a:1"}};
  EXPECT_THAT(std::string(Resolve({}).message()), HasSubstr("WHALE_LEADER"));
  app_.clear();
  ASSERT_TRUE(Resolve({}, "leader = 'b:1'").ok());
  EXPECT_THAT(leaders, testing::ElementsAre("b:1"));
}

TEST_F(OptionsTest, ASingleDashIsAnArgument) {
  ASSERT_TRUE(Resolve({"--id", "2", "-"}).ok());
  EXPECT_EQ(key_, "-");
}

KnownFlags Known() {
  return {{"serve", {"pool-bytes", "id"}}, {"bench.ycsb", {"records"}}};
}

std::string CheckError(const std::string& toml) {
  const auto file = ConfigFile::Parse(toml, "w.toml");
  if (!file.ok()) return std::string(file.status().message());
  return std::string(file->CheckKeys(Known()).message());
}

TEST(ConfigFile, UnknownKeysNameTheNearestKnownOne) {
  EXPECT_THAT(CheckError("id = 1\npool-byte = 5\n"),
              HasSubstr("w.toml:2: unknown key \"pool-byte\"; the nearest "
                        "known one is \"pool-bytes\""));
  EXPECT_THAT(CheckError("[serve]\nrecords = 5\n"),
              HasSubstr("unknown key \"records\" in [serve]"));
  EXPECT_THAT(CheckError("[serv]\nid = 5\n"), HasSubstr("[serve]"));
}

TEST(ConfigFile, KnownKeysPassWhereverTheyStand) {
  EXPECT_EQ(CheckError("id = 1\nrecords = 2\n[serve]\npool_bytes = '1MiB'\n"
                       "[bench.ycsb]\nrecords = 5\n"),
            "");
}

TEST(ConfigFile, BrokenFilesAreRefusedWithTheLine) {
  EXPECT_THAT(CheckError("id = 1\nid = = 2\n"), HasSubstr("w.toml:2"));
  EXPECT_THAT(CheckError("id = 1979-05-27\n"), HasSubstr("cannot be"));
  EXPECT_THAT(CheckError("id = 1979-05-27T'\n"), HasSubstr("w.toml:1"));
  EXPECT_THAT(CheckError("id\u024c = 1\n"), HasSubstr("w.toml:1"));
  EXPECT_THAT(CheckError("id = [[1]]\n"), HasSubstr("cannot be"));
  EXPECT_EQ(ConfigFile::Load("/nonexistent/whale.toml").status().code(),
            absl::StatusCode::kInvalidArgument);
}

TEST(ConfigFile, SizeAndDepthAreLimited) {
  std::string dotted;
  for (int i = 0; i < 100'000; ++i) dotted += "a.";
  EXPECT_THAT(CheckError(dotted + "a = 1"), HasSubstr("w.toml:1: more than"));
  EXPECT_THAT(CheckError(dotted.substr(0, 2000) + "a = 1"),
              HasSubstr("nested"));
  EXPECT_THAT(CheckError("id = " + std::string(1000, '[')), HasSubstr("depth"));
  EXPECT_THAT(CheckError(std::string(2 << 20, '#')), HasSubstr("1 MiB"));
  const std::string error = CheckError(std::string(1 << 19, 'k') + " = 1");
  EXPECT_THAT(error, HasSubstr("longer than 128 bytes"));
  EXPECT_LT(error.size(), 1000u);
}

TEST(Nearest, CountsEdits) {
  EXPECT_EQ(EditDistance("", "abc"), 3u);
  EXPECT_EQ(EditDistance("kitten", "sitting"), 3u);
  EXPECT_EQ(EditDistance("same", "same"), 0u);
  EXPECT_EQ(Nearest("shard", {"shards", "replicas"}), "shards");
  EXPECT_EQ(Nearest("x", {}), "");
}

TEST(Nearest, TyposAreCloserThanSuggestions) {
  EXPECT_TRUE(IsTypoOf("pool-byte", "pool-bytes"));
  EXPECT_TRUE(IsTypoOf("clustre", "cluster"));
  EXPECT_FALSE(IsTypoOf("pid", "id"));
  EXPECT_FALSE(IsTypoOf("home", "host"));
  EXPECT_FALSE(IsTypoOf("log-dir", "log-level"));
}

TEST(Nearest, SuggestsOnlyWhatIsRelated) {
  const std::set<std::string> words = {"get",  "dev",        "delete",
                                       "json", "token-file", "pool-bytes"};
  EXPECT_EQ(Nearest("del", words), "delete");
  EXPECT_EQ(Nearest("token", words), "token-file");
  EXPECT_EQ(Nearest("pool-size", words), "pool-bytes");
  EXPECT_EQ(Nearest("delte", words), "delete");
  for (const char* word : {"set", "help", "version", "x", ""}) {
    EXPECT_EQ(Nearest(word, words), "") << word;
  }
}

}  // namespace
}  // namespace whale::tools::options_test
