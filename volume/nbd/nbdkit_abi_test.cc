#include "volume/nbd/nbdkit_abi.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <type_traits>

#if __has_include(<nbdkit-plugin.h>)
#define NBDKIT_API_VERSION 2
#include <nbdkit-plugin.h>
#endif

namespace whale::volume::nbdkit::nbdkit_abi_test {
namespace {

#define EXPECT_SAME_MEMBER(ours, theirs)                              \
  EXPECT_EQ(offsetof(Plugin, ours), offsetof(nbdkit_plugin, theirs)); \
  EXPECT_TRUE((std::is_same_v<decltype(Plugin::ours),                 \
                              decltype(nbdkit_plugin::theirs)>))
#define EXPECT_MEMBER(name) EXPECT_SAME_MEMBER(name, name)

TEST(NbdkitAbi, IsThatOfTheHeader) {
#ifdef NBDKIT_API_VERSION
  EXPECT_EQ(kApiVersion, NBDKIT_API_VERSION);
  EXPECT_EQ(kThreadModelParallel, NBDKIT_THREAD_MODEL_PARALLEL);
  EXPECT_EQ(kFlagFua, uint32_t{NBDKIT_FLAG_FUA});
  EXPECT_EQ(kExtentHoleOfZeros,
            uint32_t{NBDKIT_EXTENT_HOLE | NBDKIT_EXTENT_ZERO});
  EXPECT_EQ(kFuaNative, NBDKIT_FUA_NATIVE);
  EXPECT_SAME_MEMBER(size_bytes, _struct_size);
  EXPECT_SAME_MEMBER(api_version, _api_version);
  EXPECT_SAME_MEMBER(thread_model, _thread_model);
  EXPECT_MEMBER(name);
  EXPECT_MEMBER(description);
  EXPECT_MEMBER(unload);
  EXPECT_MEMBER(config);
  EXPECT_MEMBER(open);
  EXPECT_MEMBER(close);
  EXPECT_MEMBER(get_size);
  EXPECT_MEMBER(errno_is_preserved);
  EXPECT_MEMBER(can_fua);
  EXPECT_MEMBER(pread);
  EXPECT_MEMBER(pwrite);
  EXPECT_MEMBER(flush);
  EXPECT_MEMBER(trim);
  EXPECT_MEMBER(zero);
  EXPECT_MEMBER(can_multi_conn);
  EXPECT_MEMBER(extents);
  EXPECT_MEMBER(can_fast_zero);
  EXPECT_MEMBER(after_fork);
#else
  GTEST_SKIP() << "needs the package nbdkit-plugin-dev";
#endif
}

}  // namespace
}  // namespace whale::volume::nbdkit::nbdkit_abi_test
