#include "control/rpc/credentials.h"

#include <openssl/crypto.h>

#include <cstdlib>

#include "gtest/gtest.h"

namespace whale::control::credentials_test {
namespace {

// OpenSSL is used before the first channel, as when certificates are checked.
[[noreturn]] void ExitAndAbortIfOpenSslCleansUp() {
  const bool ready =
      OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_DIGESTS, nullptr) == 1 &&
      OPENSSL_atexit(std::abort) == 1 && ChannelMaker::Create({}).ok();
  std::exit(ready ? 0 : 1);
}

TEST(CredentialsDeathTest, ExitKeepsOpenSslForThreadsOfGrpc) {
  EXPECT_EXIT(ExitAndAbortIfOpenSslCleansUp(), ::testing::ExitedWithCode(0),
              "");
}

}  // namespace
}  // namespace whale::control::credentials_test
