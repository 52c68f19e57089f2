#include "bench/ycsb/result_text.h"

#include <gtest/gtest.h>

namespace whale::bench::ycsb::result_text_test {
namespace {

TEST(ResultText, ComesBackAsItWas) {
  PhaseResult result;
  result.phase = Phase::kLoad;
  result.elapsed_ns = 12345;
  result.operations = 3;
  result.gave_up = true;
  result.errors["UNAVAILABLE"] = "two\nlines";
  OperationStats& reads = result.kinds[static_cast<int>(OperationKind::kRead)];
  reads.ok = 2;
  reads.not_found = 1;
  reads.wrong_value = 7;
  for (const uint64_t ns : {100u, 2000u, 3'000'000u}) {
    reads.latency_ns.Record(ns);
  }
  reads.missed_latency_ns[Miss::kFailed].Record(55);
  result.failed = 2;
  result.copies = {{2, 5}, {3, 1}};
  result.start_unix_ms = 9;
  Traffic& scans = result.series[1][OperationKind::kScan];
  scans = {.failed = 2, .read_bytes = 30, .written_bytes = 40};
  scans.latency_ns.Record(77);

  const std::string text = ResultToText(result);
  EXPECT_EQ(text.find('\n'), std::string::npos);
  const auto back = ResultFromText(text);
  ASSERT_TRUE(back.ok()) << back.status();
  EXPECT_EQ(back->phase, Phase::kLoad);
  EXPECT_EQ(back->elapsed_ns, 12345);
  EXPECT_EQ(back->operations, 3u);
  EXPECT_TRUE(back->gave_up);
  EXPECT_EQ(back->errors, result.errors);
  const OperationStats& got = back->of(OperationKind::kRead);
  EXPECT_EQ(got.ok, 2u);
  EXPECT_EQ(got.not_found, 1u);
  EXPECT_EQ(got.wrong_value, 7u);
  EXPECT_EQ(got.latency_ns.count(), 3u);
  EXPECT_EQ(got.latency_ns.min(), 100u);
  EXPECT_EQ(got.latency_ns.max(), 3'000'000u);
  EXPECT_EQ(got.latency_ns.Percentile(50), reads.latency_ns.Percentile(50));
  EXPECT_DOUBLE_EQ(got.latency_ns.Mean(), reads.latency_ns.Mean());
  EXPECT_EQ(got.missed_latency_ns.at(Miss::kFailed).max(), 55u);
  EXPECT_EQ(back->series.size(), 1u);
  const Traffic& traffic = back->series.at(1).at(OperationKind::kScan);
  EXPECT_EQ(traffic.latency_ns.max(), 77u);
  EXPECT_EQ(traffic.failed, 2u);
  EXPECT_EQ(traffic.read_bytes, 30u);
  EXPECT_EQ(traffic.written_bytes, 40u);
  EXPECT_EQ(back->failed, 2u);
  EXPECT_EQ(back->copies, result.copies);
  EXPECT_EQ(back->start_unix_ms, 9);
}

TEST(ResultText, WhatIsNoResultIsRefused) {
  for (const char* text : {"", "{", "[]", "{}", R"({"phase":"x"})",
                           R"({"phase":0,"elapsed_ns":1,"operations":1,)"
                           R"("gave_up":false,"errors":{},"kinds":[]})"}) {
    EXPECT_FALSE(ResultFromText(text).ok()) << text;
  }
}

}  // namespace
}  // namespace whale::bench::ycsb::result_text_test
