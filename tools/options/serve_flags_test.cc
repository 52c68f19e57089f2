#include "tools/options/serve_flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

namespace whale::tools::serve_flags_test {
namespace {

daemon::ServerOptions WithSpin(const std::optional<std::string>& spin) {
  daemon::ServerOptions server;
  Options options("serve");
  AddPoolFlags(&options, &server);
  const Environment environment = [&spin](const std::string& name) {
    return name == "WHALE_SPIN" ? spin : std::nullopt;
  };
  EXPECT_TRUE(options.Resolve(ConfigFile(), environment).ok());
  return server;
}

TEST(ServeFlags, SpinIsExplicitEvenWithItsDefaultValue) {
  const daemon::ServerOptions server = WithSpin("500us");
  EXPECT_TRUE(server.is_spin_explicit);
  EXPECT_THAT(ServeArguments(server), testing::Contains("--spin"));
}

TEST(ServeFlags, ChildrenGetNoSpinThatNobodyChose) {
  EXPECT_THAT(ServeArguments(WithSpin(std::nullopt)),
              testing::Not(testing::Contains("--spin")));
}

}  // namespace
}  // namespace whale::tools::serve_flags_test
