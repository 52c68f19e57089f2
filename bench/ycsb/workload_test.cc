#include "bench/ycsb/workload.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <thread>
#include <vector>

namespace whale::bench::ycsb::workload_test {
namespace {

std::array<double, kOperationKinds> Shares(const Workload& workload) {
  InsertSequence sequence(1000);
  Chooser chooser(workload, &sequence, 1);
  std::array<double, kOperationKinds> shares{};
  constexpr int kDraws = 100'000;
  for (int i = 0; i < kDraws; ++i) {
    shares[static_cast<int>(chooser.NextKind())] += 1.0 / kDraws;
  }
  return shares;
}

void ExpectShares(std::string_view name, double read, double update,
                  double insert, double modify) {
  const auto workload = WorkloadByName(name);
  ASSERT_TRUE(workload.ok()) << workload.status();
  const auto shares = Shares(*workload);
  EXPECT_NEAR(shares[0], read, 0.01) << name;
  EXPECT_NEAR(shares[1], update, 0.01) << name;
  EXPECT_NEAR(shares[2], insert, 0.01) << name;
  EXPECT_NEAR(shares[3], modify, 0.01) << name;
}

// Of 1,000 records. Also checks that all choices are within the range.
int64_t Hottest(const char* workload, const RecordRange& range) {
  InsertSequence sequence(1000);
  Chooser chooser(*WorkloadByName(workload), &sequence, 1, range,
                  /*operations=*/1000);
  std::vector<int> counts(range.CountAmong(1000));
  for (int i = 0; i < 20'000; ++i)
    ++counts.at(chooser.NextRecord() - range.first);
  return range.first + (std::ranges::max_element(counts) - counts.begin());
}

// The numbers are those of the Java YCSB.
TEST(Chooser, ZipfianHeatsTheRecordsThatYcsbDoes) {
  EXPECT_EQ(Hottest("a", {}), 144);
  EXPECT_EQ(Hottest("e", {}), 903);
  EXPECT_EQ(Hottest("a", {.first = 100, .count = 500}), 139);
}

TEST(Workload, MixesAreYcsbs) {
  ExpectShares("a", 0.5, 0.5, 0, 0);
  ExpectShares("b", 0.95, 0.05, 0, 0);
  ExpectShares("C", 1, 0, 0, 0);
  ExpectShares("d", 0.95, 0, 0.05, 0);
  ExpectShares("f", 0.5, 0, 0, 0.5);
  ExpectShares("w", 0, 1, 0, 0);
  EXPECT_EQ(WorkloadByName("d")->distribution, Distribution::kLatest);
  EXPECT_EQ(WorkloadByName("f")->distribution, Distribution::kZipfian);
}

TEST(Workload, EScansAndInserts) {
  const auto shares = Shares(*WorkloadByName("e"));
  EXPECT_NEAR(shares[static_cast<int>(OperationKind::kScan)], 0.95, 0.01);
  EXPECT_NEAR(shares[static_cast<int>(OperationKind::kInsert)], 0.05, 0.01);
}

TEST(Workload, UnknownNamesAreRefused) {
  for (const char* name : {"", "g", "aa", "1"}) {
    EXPECT_EQ(WorkloadByName(name).status().code(),
              absl::StatusCode::kInvalidArgument);
  }
  EXPECT_FALSE(ParseDistribution("zipf").ok());
  EXPECT_EQ(*ParseDistribution("uniform"), Distribution::kUniform);
}

TEST(InsertSequence, OnlyWhatIsContiguousCountsAsStored) {
  InsertSequence sequence(10);
  EXPECT_EQ(sequence.Next(), 10u);
  EXPECT_EQ(sequence.Next(), 11u);
  EXPECT_EQ(sequence.Next(), 12u);
  sequence.Stored(11);
  EXPECT_EQ(sequence.stored(), 10u);
  sequence.Stored(10);
  EXPECT_EQ(sequence.stored(), 12u);
  sequence.Stored(12);
  EXPECT_EQ(sequence.stored(), 13u);
}

TEST(InsertSequence, ProcessesTakeTurnsInNumbers) {
  InsertSequence first(10, 0, 2), second(10, 1, 2);
  EXPECT_EQ(first.NumberOf(first.Next()), 10u);
  EXPECT_EQ(second.NumberOf(second.Next()), 11u);
  EXPECT_EQ(first.NumberOf(first.Next()), 12u);
  EXPECT_EQ(first.NumberOf(9), 9u);
}

TEST(InsertSequence, ManyThreadsStoreEveryNumberOnce) {
  InsertSequence sequence(1);
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&sequence] {
      for (int i = 0; i < 5000; ++i) sequence.Stored(sequence.Next());
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(sequence.stored(), 20'001u);
}

TEST(Chooser, RecordsAreStoredOnes) {
  for (const Distribution distribution :
       {Distribution::kZipfian, Distribution::kLatest,
        Distribution::kUniform}) {
    Workload workload = *WorkloadByName("a");
    workload.distribution = distribution;
    InsertSequence sequence(3);
    Chooser chooser(workload, &sequence, 2);
    std::array<int, 3> hits{};
    for (int i = 0; i < 10'000; ++i) ++hits.at(chooser.NextRecord());
    for (const int h : hits) {
      EXPECT_GT(h, 0) << DistributionName(distribution);
    }
  }
}

}  // namespace
}  // namespace whale::bench::ycsb::workload_test
