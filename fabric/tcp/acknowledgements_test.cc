#include "fabric/tcp/acknowledgements.h"

#include <linux/filter.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cstdint>
#include <string>

#include "common/clock.h"
#include "common/file_descriptor.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::acknowledgements_test {
namespace {

constexpr int64_t kMs = 1'000'000;

// Nobody reads at the far end, as if its process were stopped.
class AcknowledgementsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const FileDescriptor listener(socket(AF_INET, SOCK_STREAM, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof(address);
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    ASSERT_TRUE(listener.valid());
    ASSERT_EQ(bind(listener.get(), any, length), 0);
    ASSERT_EQ(listen(listener.get(), 1), 0);
    ASSERT_EQ(getsockname(listener.get(), any, &length), 0);
    near_ = FileDescriptor(socket(AF_INET, SOCK_STREAM, 0));
    ASSERT_EQ(connect(near_.get(), any, length), 0);
    far_ = FileDescriptor(accept(listener.get(), nullptr, nullptr));
  }

  bool Send(size_t bytes) {
    const std::string data(bytes, 'x');
    return send(near_.get(), data.data(), bytes, MSG_DONTWAIT) > 0;
  }
  void DropPackets() {
    sock_filter drop = BPF_STMT(BPF_RET, 0);
    const sock_fprog program{.len = 1, .filter = &drop};
    ASSERT_EQ(setsockopt(far_.get(), SOL_SOCKET, SO_ATTACH_FILTER, &program,
                         sizeof(program)),
              0);
  }
  template <typename Predicate>
  bool Eventually(Predicate is_wanted) {
    const int64_t end_ns = BootClock().NowNs() + 60'000 * kMs;
    while (!is_wanted(watch_.UnacknowledgedNs(near_.get()))) {
      if (BootClock().NowNs() > end_ns) return false;
      poll(nullptr, 0, /*timeout=*/5);
    }
    return true;
  }
  bool BecomesZero() {
    return Eventually([](int64_t ns) { return ns == 0; });
  }

  FileDescriptor near_;
  FileDescriptor far_;
  Acknowledgements watch_;
};

TEST_F(AcknowledgementsTest, GrowsOnlyWhilePacketsAreDropped) {
  ASSERT_TRUE(Send(100));
  EXPECT_TRUE(BecomesZero());
  DropPackets();
  ASSERT_TRUE(Send(100));
  EXPECT_TRUE(Eventually([](int64_t ns) { return ns > 100 * kMs; }));
  const int unused = 0;
  ASSERT_EQ(setsockopt(far_.get(), SOL_SOCKET, SO_DETACH_FILTER, &unused,
                       sizeof(unused)),
            0);
  EXPECT_TRUE(BecomesZero());
}

TEST_F(AcknowledgementsTest, ClosedWindowIsNoEvidence) {
  while (Send(64 << 10)) {
  }
  const int64_t end_ns = BootClock().NowNs() + 300 * kMs;
  EXPECT_TRUE(Eventually(
      [&](int64_t ns) { return ns == 0 && BootClock().NowNs() > end_ns; }));
  EXPECT_FALSE(watch_.WaitsForLink(near_.get()));
}

TEST_F(AcknowledgementsTest, WaitsForLinkOnlyWhileDataMoves) {
  ASSERT_TRUE(Send(8192));
  ASSERT_TRUE(Eventually([&](int64_t) {
    int waiting_bytes = -1;
    ioctl(near_.get(), TIOCOUTQ, &waiting_bytes);
    return waiting_bytes == 0;
  }));
  EXPECT_FALSE(Acknowledgements().WaitsForLink(near_.get()));
  DropPackets();
  ASSERT_TRUE(Send(100));
  EXPECT_TRUE(watch_.WaitsForLink(near_.get()));
  EXPECT_FALSE(watch_.WaitsForLink(near_.get()));
}

}  // namespace
}  // namespace whale::fabric::tcp::acknowledgements_test
