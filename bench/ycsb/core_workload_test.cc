// From the bytes of a workload file to the options of a run.
#include "bench/ycsb/core_workload.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "bench/ycsb/values.h"

namespace whale::bench::ycsb::core_workload_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Texts = std::map<std::string, std::string>;

Texts Parsed(const std::string& bytes) {
  Properties properties;
  EXPECT_TRUE(ParseProperties(bytes, "file", &properties).ok());
  Texts texts;
  for (const auto& [name, property] : properties) texts[name] = property.value;
  return texts;
}

absl::StatusOr<CoreWorkload> Read(const std::string& bytes) {
  Properties properties;
  absl::Status parsed = ParseProperties(bytes, "file", &properties);
  if (!parsed.ok()) return parsed;
  return ReadCoreWorkload(
      properties,
      {.workload = kDefaultWorkload, .records = 1000, .operations = 1000});
}

// How often each record is chosen in 10,000 draws.
std::map<uint64_t, int> Chosen(const std::string& bytes) {
  const RunOptions run = Read(bytes)->run;
  InsertSequence sequence(run.records);
  Chooser chooser(run.workload, &sequence, 1, run.range, run.operations);
  std::map<uint64_t, int> counts;
  for (int i = 0; i < 10'000; ++i) ++counts[chooser.NextRecord()];
  return counts;
}

int CountBelow(const std::map<uint64_t, int>& counts, uint64_t end) {
  int sum = 0;
  for (const auto& [record, count] : counts) sum += record < end ? count : 0;
  return sum;
}

TEST(PropertiesTest, AllWaysToSaveAFileGiveTheSame) {
  const std::string mark = "\xEF\xBB\xBF";
  const std::string joined = mark + "a=1\r\n" + mark + "b=2\r\n\x1a";
  for (const std::string& bytes : std::initializer_list<std::string>{
           "a=1\nb=2", joined, "a=1\rb=2\r", " a : 1 \n\tb\t2\t\n",
           "#x=\\\na = 1\n  ! b=3\n\nb=9\nb:2\n",
           "a=\\\r\n   1\n\\\n\nb\\\n =2\\", "\\u0061=\\1\nb=\\u0032",
           std::string("\xFF\xFE"
                       "a\0=\0"
                       "1\0\n\0b\0=\0"
                       "2\0",
                       16),
           std::string("\xFE\xFF\0a\0=\0"
                       "1\0\n\0b\0=\0"
                       "2",
                       16)}) {
    EXPECT_EQ(Parsed(bytes), (Texts{{"a", "1"}, {"b", "2"}})) << bytes;
  }
}

TEST(PropertiesTest, EscapesAndSeparatorsAreJavas) {
  EXPECT_EQ(Parsed("a\\ b\\==c:\\\\\nd==#e\\tf\\u00e9\ng"),
            (Texts{{"a b=", "c:\\"}, {"d", "=#e\tf\xC3\xA9"}, {"g", ""}}));
  EXPECT_EQ(Parsed(R"(a=\ud83d\udc0b\\u)"),
            (Texts{{"a", "\xF0\x9F\x90\x8B\\u"}}));
  EXPECT_THAT(Read(R"(a=\ud83d)").status().ToString(),
              testing::HasSubstr("surrogate pair"));
}

TEST(CoreWorkloadTest, WrongValueNamesItsLine) {
  for (const std::string line :
       {"recordcount=1,000",
        "recordcount=1e6",
        "recordcount=0",
        "target=-1",
        "operationcount=",
        "threadcount=4 # cores",
        "readproportion=0,5",
        "readproportion=nan",
        "hotspotopnfraction=1.5",
        "insertstart=1000",
        "insertcount=1001",
        "minscanlength=1001",
        "requestdistribution=zipf",
        "fieldlength=4000000",
        "readallfields=yes",
        "table=\\u12",
        "table=",
        "table=a/b",
        "zeropadding=4078",
        "workload=site.ycsb.workloads.TimeSeriesWorkload",
        "readproportion=0\nupdateproportion=0",
        "fieldlengthdistribution=histogram"}) {
    EXPECT_THAT(Read("# one\r\na=b\\\nc\n" + line).status().ToString(),
                HasSubstr("INVALID_ARGUMENT: file, line 4: "))
        << line;
  }
}

TEST(CoreWorkloadTest, PropertiesWithoutEffectAreNamed) {
  EXPECT_THAT(
      Read("readallfields=true\nwriteallfields=false\nrecordcuont=5")->warnings,
      ElementsAre(HasSubstr("line 2: writeallfields"),
                  HasSubstr("line 3: recordcuont")));
}

TEST(CoreWorkloadTest, ProportionsAreWeightsAndATimeReplacesTheCount) {
  const RunOptions run =
      Read("scanproportion=1f\nmaxexecutiontime=2\ntarget=7\nthreadcount=3")
          ->run;
  EXPECT_DOUBLE_EQ(run.workload.scans, 0.5);
  EXPECT_DOUBLE_EQ(run.workload.reads, 0.475);
  EXPECT_EQ(run.operations, kNoOperationLimit);
  EXPECT_EQ(run.max_time_ns, 2'000'000'000);
  EXPECT_EQ(run.rate, 7);
  EXPECT_EQ(run.threads, 3U);
}

TEST(CoreWorkloadTest, DistributionsChooseAsNamed) {
  const std::string part =
      "insertstart=100\ninsertcount=50\nrequestdistribution=";
  for (const char* name : {"uniform", "zipfian", "hotspot", "sequential"}) {
    const auto counts = Chosen(part + name);
    EXPECT_EQ(counts.begin()->first, 100U) << name;
    EXPECT_EQ(counts.rbegin()->first, 149U) << name;
  }
  EXPECT_EQ(Chosen(part + "sequential").at(120), 200);
  EXPECT_NEAR(CountBelow(Chosen(part + "hotspot"), 110), 8000, 200);
  EXPECT_EQ(Chosen(part + "hotspot\nhotspotdatafraction=0").size(), 50U);
  EXPECT_NEAR(CountBelow(Chosen("requestdistribution=exponential\n"
                                "exponential.frac=0.1"),
                         900),
              500, 100);
}

TEST(CoreWorkloadTest, KeysAreOrderedAndPadded) {
  KeyNames names(Read("insertorder=ordered\nzeropadding=5")->run.keys);
  EXPECT_EQ(names.Of(1234567), "ycsb/usertable/user1234567");
  EXPECT_EQ(names.Of(42), "ycsb/usertable/user00042");
  EXPECT_EQ(KeyNames(Read("table=t")->run.keys).Of(42),
            "ycsb/t/" + KeyName(42));
  EXPECT_EQ(KeyNames(KeyFormat()).Of(42), KeyName(42));
}

TEST(CoreWorkloadTest, ValuesOfAnyLengthCheckThemselves) {
  const RunOptions run =
      Read("fieldcount=2\nfieldlength=40\nfieldlengthdistribution=uniform")
          ->run;
  Values values(run.value_bytes, run.fields);
  std::set<size_t> sizes;
  for (uint64_t stamp = 0; stamp < 1000; ++stamp) {
    const std::string value(values.Make(7, stamp));
    sizes.insert(value.size());
    EXPECT_TRUE(values.Matches(7, value));
    if (value.size() <= 24) continue;
    EXPECT_FALSE(values.Matches(8, value));
    EXPECT_FALSE(values.Matches(7, value.substr(0, value.size() - 1)));
  }
  EXPECT_GT(sizes.size(), 60U);
  EXPECT_LE(*sizes.rbegin(), 80U);
}

TEST(LengthsTest, FollowAHistogramOrFavourShortOnes) {
  const auto histogram =
      Lengths::FromHistogram("BlockSize\t10\r\n0\t1\n1\t0\n2\t3\n", "h");
  ASSERT_TRUE(histogram.ok());
  const Lengths skewed = Lengths::Skewed(5, 104);
  Prng prng(1);
  std::map<uint64_t, int> counts;
  std::map<uint64_t, int> skewed_counts;
  for (int i = 0; i < 4000; ++i) {
    ++counts[histogram->Next(prng)];
    ++skewed_counts[skewed.Next(prng)];
  }
  EXPECT_NEAR(counts[10], 1000, 100);
  EXPECT_EQ(counts[10] + counts[30], 4000);
  EXPECT_GT(CountBelow(skewed_counts, 15), 2000);
  EXPECT_THAT(
      Lengths::FromHistogram("BlockSize 1\nx 2", "h").status().ToString(),
      HasSubstr("h, line 2"));
}

}  // namespace
}  // namespace whale::bench::ycsb::core_workload_test
