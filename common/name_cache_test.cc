#include "common/name_cache.h"

#include <netdb.h>
#include <poll.h>
#include <sys/eventfd.h>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::name_cache_test {
namespace {

using testing::HasSubstr;
using Reply = absl::StatusOr<std::vector<SocketAddress>>;

// Holds each lookup until the test replies.
struct NameServer {
  std::mutex mutex;
  std::condition_variable changed;
  std::optional<Reply> reply;
  int questions = 0;

  Reply Ask() {
    std::unique_lock lock(mutex);
    ++questions;
    changed.wait(lock, [this] { return reply.has_value(); });
    return *std::exchange(reply, std::nullopt);
  }
};

class NameCacheTest : public testing::Test {
 protected:
  static Reply Ip(const std::string& ip) {
    return ResolveAddress({ip, 0}, AI_NUMERICHOST);
  }
  static std::string First(const KnownName& known) {
    return known.addresses.empty() ? "" : known.addresses[0].Numeric().Text();
  }

  KnownName BeginLookup() {
    while (true) {
      KnownName known = cache_.Ask(name_, done_);
      if (known.is_resolving) return known;
      absl::SleepFor(absl::Milliseconds(10));
    }
  }
  KnownName LookUp(Reply reply) {
    BeginLookup();
    {
      const std::lock_guard lock(server_->mutex);
      server_->reply = std::move(reply);
    }
    server_->changed.notify_all();
    pollfd done{done_->get(), POLLIN, 0};
    EXPECT_EQ(poll(&done, 1, -1), 1);
    eventfd_t count = 0;
    eventfd_read(done_->get(), &count);
    return cache_.Peek(name_);
  }

  const HostPort name_{"host1", 7411};
  const std::shared_ptr<NameServer> server_ = std::make_shared<NameServer>();
  const std::shared_ptr<const FileDescriptor> done_ =
      std::make_shared<FileDescriptor>(eventfd(0, EFD_CLOEXEC));
  NameCache cache_{
      [server = server_](const std::string&) { return server->Ask(); }};
};

TEST_F(NameCacheTest, AttemptsShareOneLookupThatOutlastsThem) {
  for (uint16_t port = 1; port < 100; ++port) {
    EXPECT_THAT(cache_.Await({"host1", port}, absl::ZeroDuration()).why_none,
                HasSubstr("host1 is being resolved"));
  }
  EXPECT_EQ(First(LookUp(Ip("10.0.0.1"))), "10.0.0.1:7411");
  EXPECT_EQ(First(cache_.Peek({"host1", 7400})), "10.0.0.1:7400");
  EXPECT_EQ(server_->questions, 1);
}

TEST_F(NameCacheTest, KeptAddressIsUsedUntilAnotherComes) {
  const uint64_t version = LookUp(Ip("10.0.0.1")).version;
  EXPECT_EQ(First(BeginLookup()), "10.0.0.1:7411");
  EXPECT_EQ(First(cache_.Await(name_, absl::InfiniteDuration())),
            "10.0.0.1:7411");
  EXPECT_EQ(LookUp(Ip("10.0.0.1")).version, version);
  const KnownName moved = LookUp(Ip("2001:db8::1"));
  EXPECT_EQ(First(moved), "[2001:db8::1]:7411");
  EXPECT_NE(moved.version, version);
}

TEST_F(NameCacheTest, NoFailureDropsTheAddress) {
  LookUp(Ip("10.0.0.1"));
  const KnownName failed = LookUp(absl::UnavailableError("no reply"));
  EXPECT_EQ(First(failed), "10.0.0.1:7411");
  EXPECT_THAT(failed.trouble, HasSubstr("no reply; check the name servers"));
  const KnownName gone = LookUp(absl::NotFoundError("no such name"));
  EXPECT_EQ(First(gone), "10.0.0.1:7411");
  EXPECT_THAT(gone.trouble, HasSubstr("no such name; check the name servers"));
  EXPECT_EQ(LookUp(Ip("10.0.0.1")).trouble, "");
}

TEST_F(NameCacheTest, NameThatNeverResolvedDoesNotBlameTheNameServers) {
  const KnownName unknown = LookUp(absl::NotFoundError("no such name"));
  EXPECT_EQ(unknown.why_none, "no such name");
  EXPECT_EQ(unknown.trouble, "");
}

TEST_F(NameCacheTest, IpNeedsNoLookup) {
  EXPECT_EQ(First(cache_.Ask({"::1", 1})), "[::1]:1");
  EXPECT_EQ(server_->questions, 0);
  EXPECT_FALSE(NeedsNameServer("10.0.0.1"));
  EXPECT_FALSE(NeedsNameServer("localhost"));
  EXPECT_TRUE(NeedsNameServer("host1"));
}

}  // namespace
}  // namespace whale::name_cache_test
