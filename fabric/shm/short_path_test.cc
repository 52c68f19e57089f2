// Post has a short path for plain WRITEs. It must do what the general one does.
#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "common/prng.h"
#include "fabric/shm/test_support.h"
#include "gtest/gtest.h"

namespace whale::fabric::shm::short_path_test {
namespace {

using Completions = std::vector<std::pair<uint64_t, Outcome>>;  // by cookie

struct Write {
  uint64_t from = 0;
  uint64_t to = 0;
  uint32_t length_bytes = 0;
  bool signaled = false;
  bool inline_data = false;
};

class Pair {
 public:
  explicit Pair(bool takes_short_path)
      : takes_short_path_(takes_short_path),
        near_(writer_.fabric().Connect(owner_.fabric().address(), {})) {
    PollUntil([this] { return !owner_.seen().empty(); });
    far_ = owner_.seen().front().event.connection;
    owner_.fabric().Accept(far_, {});
    PollUntil([this] { return !writer_.seen().empty(); });
    Prng prng(1);
    std::generate_n(writer_.data(), Party::kMemoryBytes,
                    [&] { return static_cast<std::byte>(prng.Next()); });
  }

  // REQUIRES: the last one is signaled.
  Completions Post(const std::vector<Write>& writes) {
    std::vector<WorkRequest> batch;
    uint64_t cookie = 0;
    for (const Write& write : writes) {
      WorkRequest& request = batch.emplace_back(writer_.Write(
          owner_.grant(), write.to, write.length_bytes, ++cookie));
      request.local = writer_.data() + write.from;
      request.signaled = write.signaled;
      request.inline_data = write.inline_data;
    }
    // A WRITE of nothing is not plain.
    if (!takes_short_path_) batch.push_back({.opcode = Opcode::kWrite});
    writer_.seen().clear();
    EXPECT_EQ(writer_.fabric().Post(near_, batch), PostResult::kOk);
    Completions completions;
    PollUntil([&] {
      for (const Party::Seen& seen : std::exchange(writer_.seen(), {})) {
        const Event& event = seen.event;
        if (event.kind != EventKind::kCompleted || event.cookie == 0) continue;
        completions.emplace_back(event.cookie, event.outcome);
      }
      return !completions.empty() && completions.back().first == cookie;
    });
    return completions;
  }
  void Revoke() { owner_.fabric().Revoke(far_); }
  bool HasMemoryOf(const Pair& other) const {
    return std::memcmp(owner_.data(), other.owner_.data(),
                       Party::kMemoryBytes) == 0;
  }

 private:
  template <typename Condition>
  void PollUntil(const Condition& condition) {
    for (int i = 0; i < 10'000'000; ++i) {
      owner_.Poll();
      writer_.Poll();
      if (condition()) return;
    }
    ADD_FAILURE() << "waited in vain";
  }

  const bool takes_short_path_;
  TemporaryDirectory directory_;
  Party owner_{directory_ / "owner.sock"};
  Party writer_{""};
  ConnectionId near_;
  ConnectionId far_;
};

// They overlap, and half of them are aligned.
std::vector<Write> RandomWrites(Prng& prng) {
  std::vector<Write> writes(1 + prng.Below(4));
  for (Write& write : writes) {
    const uint64_t step = prng.Chance(0.5) ? 8 : 1;
    const uint64_t longest = prng.Chance(0.5) ? 64 : 4096;
    write.from = prng.Below(1024) * step;
    write.to = prng.Below(1024) * step;
    write.length_bytes =
        static_cast<uint32_t>((1 + prng.Below(longest / step)) * step);
    write.signaled = prng.Chance(0.3);
    write.inline_data =
        write.length_bytes <= kMaxInlineBytes && prng.Chance(0.5);
  }
  writes.back().signaled = true;
  return writes;
}

TEST(ShmShortPathTest, WritesAndCompletesAsTheGeneralOne) {
  Pair fast(/*takes_short_path=*/true);
  Pair general(/*takes_short_path=*/false);
  Prng prng(2);
  for (int round = 0; round < 200 && !HasFailure(); ++round) {
    const std::vector<Write> writes = RandomWrites(prng);
    const Completions completions = fast.Post(writes);
    ASSERT_EQ(completions, general.Post(writes)) << round;
    EXPECT_EQ(completions.back().second, Outcome::kOk);
    EXPECT_TRUE(fast.HasMemoryOf(general)) << round;
  }
}

TEST(ShmShortPathTest, FailsAsTheGeneralOneBeyondTheGrant) {
  Pair fast(/*takes_short_path=*/true);
  Pair general(/*takes_short_path=*/false);
  const Write good{.length_bytes = 8, .signaled = true};
  ASSERT_EQ(fast.Post({good}), general.Post({good}));
  const std::vector<Write> writes = {
      {.to = 8, .length_bytes = 8},
      {.to = Party::kMemoryBytes - 4, .length_bytes = 8},
      {.to = 16, .length_bytes = 8, .signaled = true}};
  const Completions completions = fast.Post(writes);
  EXPECT_EQ(completions, general.Post(writes));
  EXPECT_NE(completions.back().second, Outcome::kOk);
  EXPECT_TRUE(fast.HasMemoryOf(general));
}

TEST(ShmShortPathTest, FailsAsTheGeneralOneAfterRevoke) {
  Pair fast(/*takes_short_path=*/true);
  Pair general(/*takes_short_path=*/false);
  const Write first{.length_bytes = 8, .signaled = true};
  ASSERT_EQ(fast.Post({first}), general.Post({first}));
  fast.Revoke();
  general.Revoke();
  const Write late{.to = 8, .length_bytes = 8, .signaled = true};
  const Completions completions = fast.Post({late});
  EXPECT_EQ(completions, general.Post({late}));
  EXPECT_NE(completions.back().second, Outcome::kOk);
  EXPECT_TRUE(fast.HasMemoryOf(general));
}

}  // namespace
}  // namespace whale::fabric::shm::short_path_test
