// What all configuration stores promise. A file is always tested, and so is
// each store in WHALE_TEST_STORES; tests/kubernetes/quick.sh starts etcd and an
// API server for that.
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "control/store/open_store.h"
#include "gtest/gtest.h"

namespace whale::control::conformance_test {
namespace {

std::string Variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::vector<std::string> Stores(const std::string& more) {
  return absl::StrSplit(more + " " + Variable("WHALE_TEST_STORES"), ' ',
                        absl::SkipEmpty());
}

proto::StoredState State(uint64_t revision) {
  proto::StoredState state;
  state.set_cluster_version(kReleaseVersions.newest);
  state.set_revision(revision);
  return state;
}

// Campaigns until `store` leads, or else until it knows that `other` does.
bool Await(ConfigStore& store, const std::string& other = "") {
  for (const absl::Time end = absl::Now() + absl::Minutes(1);
       absl::Now() < end;) {
    std::string leader;
    if (store.Campaign(absl::Milliseconds(200), &leader).value_or(false)) {
      return other.empty();
    }
    if (!other.empty() && leader == other) return true;
  }
  return false;
}

uint64_t Revision(ConfigStore& store) {
  const auto state = store.Load();
  EXPECT_TRUE(state.ok()) << state.status();
  const uint64_t revision =
      state.value_or(std::nullopt).value_or(State(0)).revision();
  EXPECT_EQ(store.Revision().value_or(UINT64_MAX), revision);
  return revision;
}

class AnyStore : public ::testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    first_ = Open("first:1");
    ASSERT_TRUE(Await(*first_));
    ASSERT_EQ(Revision(*first_), 0U);
    ASSERT_EQ(first_->CompareAndSwap(0, State(1)), absl::OkStatus());
  }
  ~AnyStore() override {
    std::filesystem::remove_all(testing::TempDir() + name_);
  }

  std::unique_ptr<ConfigStore> Open(const std::string& advertise) {
    StoreOptions options{.clock = &clock_, .advertise = advertise};
    options.service_account = Variable("WHALE_SERVICE_ACCOUNT");
    std::string spec = GetParam();
    if (spec == "file:") spec += testing::TempDir();
    (spec.starts_with("etcd:") ? options.prefix : spec) += name_;
    return OpenConfigStore(spec, options).value();
  }

  BootClock clock_;
  const std::string name_ =
      absl::StrCat("whale-test-", getpid(), "-", clock_.NowNs());
  std::unique_ptr<ConfigStore> first_;
};

TEST_P(AnyStore, WritesCompareCanBeRepeatedAndOutliveTheLeader) {
  EXPECT_EQ(first_->CompareAndSwap(0, State(1)), absl::OkStatus());
  EXPECT_EQ(first_->CompareAndSwap(1, State(2)), absl::OkStatus());
  EXPECT_TRUE(absl::IsAborted(first_->CompareAndSwap(0, State(1))));
  first_.reset();
  const auto second = Open("second:2");
  ASSERT_TRUE(Await(*second));
  EXPECT_EQ(Revision(*second), 2U);
  proto::StoredState future = State(3);
  future.set_cluster_version(kReleaseVersions.newest + 1);
  EXPECT_EQ(second->CompareAndSwap(2, future), absl::OkStatus());
  EXPECT_TRUE(absl::IsUnimplemented(second->Load().status()));
}

using SharedStore = AnyStore;

TEST_P(SharedStore, StandbyWritesNothingAndNeedNotWaitAfterAResignation) {
  const auto second = Open("second:2");
  ASSERT_TRUE(Await(*second, "first:1"));
  EXPECT_EQ(Revision(*second), 1U);
  EXPECT_TRUE(absl::IsAborted(second->CompareAndSwap(1, State(2))));
  EXPECT_EQ(first_->Coordinators().value().size(), 2U);
  first_->Resign();
  EXPECT_LE(first_->LeadershipEndNs(), clock_.NowNs());
  ASSERT_TRUE(Await(*second));
  EXPECT_LE(second->PredecessorEndNs(), clock_.NowNs());
}

TEST_P(SharedStore, DeposedLeaderWritesNothingAndItsTermIsRemembered) {
  const auto second = Open("second:2");
  ASSERT_TRUE(Await(*second, "first:1"));
  const auto leader = second->DeposableLeader().value_or(ConfigStore::Leader());
  const int64_t promised_ns = first_->LeadershipEndNs();
  ASSERT_TRUE(second->Depose(leader.election).ok());
  ASSERT_TRUE(Await(*second));
  EXPECT_GE(second->PredecessorEndNs(), promised_ns);
  EXPECT_TRUE(absl::IsAborted(first_->CompareAndSwap(1, State(2))));
  EXPECT_EQ(Revision(*second), 1U);
}

TEST_P(SharedStore, LeaderWhoseLoopHangsLosesItsTerm) {
  const auto second = Open("second:2");
  ASSERT_TRUE(Await(*second, "first:1"));
  first_->OnLoopTurn(clock_.NowNs() - absl::ToInt64Nanoseconds(kDefaultTerm));
  ASSERT_TRUE(Await(*second));
  EXPECT_LE(first_->LeadershipEndNs(), second->PredecessorEndNs());
}

INSTANTIATE_TEST_SUITE_P(Stores, AnyStore,
                         ::testing::ValuesIn(Stores("file:")));
INSTANTIATE_TEST_SUITE_P(Stores, SharedStore, ::testing::ValuesIn(Stores("")));
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(SharedStore);

}  // namespace
}  // namespace whale::control::conformance_test
