#include "logstore/lineage.h"

#include <gtest/gtest.h>

#include "logstore/pool_layout.h"

namespace whale::logstore::lineage_test {
namespace {

constexpr EpochId kRoot{Epoch(1), 11, Lsn(100)};
constexpr EpochId kLeft{Epoch(4), 22, Lsn(500)};
constexpr EpochId kRight{Epoch(4), 33, Lsn(400)};

void ExpectFork(const LogTip& a, const LogTip& b, std::optional<Lsn> fork) {
  EXPECT_EQ(ForkOf(a, b), fork);
  EXPECT_EQ(ForkOf(b, a), fork);
}

TEST(Lineage, AncestorForksOnlyByRecordsAfterTheCut) {
  const LogTip tip{{kRoot, kLeft}, Epoch(9), Lsn(900)};
  ExpectFork({{kRoot}, Epoch(3), Lsn(500)}, tip, std::nullopt);
  ExpectFork({{kRoot}, Epoch(3), Lsn(516)}, tip, Lsn(500));
  ExpectFork({{kLeft}, Epoch(5), Lsn(800)}, tip, std::nullopt);
}

TEST(Lineage, BranchesForkWhicheverHasTheHigherEpoch) {
  for (const uint64_t epoch : {4, 5, 6}) {
    const LogTip tip{{kRoot, kLeft}, Epoch(5)};
    ExpectFork({{kRoot, kRight}, Epoch(epoch)}, tip, Lsn(400));
    // The first leader went on after the store was copied.
    ExpectFork({{kRoot}, Epoch(epoch)}, tip, Lsn(500));
  }
}

TEST(Lineage, MissingOrForgottenIdForksNothing) {
  const LogTip tip{{kLeft}, Epoch(5)};
  ExpectFork({{}, Epoch(5), Lsn(900)}, tip, std::nullopt);
  ExpectFork({{kRoot}, Epoch(3), Lsn(900)}, tip, std::nullopt);
}

TEST(Lineage, StateKeepsTheNewestEntriesThatFitBesideTheHistory) {
  ShardState state{.lineage = {kRoot, kLeft}};
  const auto stored_with = [&state](uint64_t epochs) {
    for (uint64_t e = state.history.entries().size() + 1; e <= epochs; ++e) {
      state.history.Add(Epoch(e), Lsn(16 * e));
    }
    StatePage page;
    FillState(ShardId(0), state, 1, &page);
    const auto* bytes = reinterpret_cast<const std::byte*>(&page);
    const ShardState read = ReadState(ShardId(0), bytes, bytes).value().state;
    EXPECT_EQ(read.history, state.history);
    return read.lineage;
  };
  EXPECT_EQ(stored_with(246), state.lineage);
  EXPECT_EQ(stored_with(247), Lineage{kLeft});
  EXPECT_EQ(stored_with(250), Lineage());
}

}  // namespace
}  // namespace whale::logstore::lineage_test
