#include "control/core/testing/output_digest.h"

#include "control/core/testing/fake_cluster.h"
#include "gtest/gtest.h"

namespace whale::control::output_digest_test {
namespace {

// The description appears in the status, and in no directive or stored state.
uint64_t DigestWith(const char* description) {
  CoreOptions options;
  options.description = description;
  const CoordinatorCore core(options, std::nullopt, kMs);
  OutputDigest digest;
  for (int event = 0; event < 100; ++event) digest.AddEvent(core, {}, kMs);
  return digest.hash();
}

TEST(OutputDigestTest, ChangesWithATextOfTheStatus) {
  EXPECT_EQ(DigestWith("one text"), DigestWith("one text"));
  EXPECT_NE(DigestWith("one text"), DigestWith("another"));
}

}  // namespace
}  // namespace whale::control::output_digest_test
