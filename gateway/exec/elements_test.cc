// Edits and reads of elements: their replies, and the requests that they take.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "common/prng.h"
#include "gateway/testing/worker_fixture.h"

namespace whale::gateway::elements_test {
namespace {

class ElementsTest : public WorkerTest {
 protected:
  // Returns the requests to the store since the last call.
  std::string Requests() {
    return absl::StrCat("gets ", std::exchange(store_.gets, 0), ", selects ",
                        std::exchange(store_.selects, 0), ", writes ",
                        std::exchange(store_.writes, 0));
  }
  void FillLargeHash() {
    Do({"hset", "h", "f", "v", "long", std::string(50'000, 'x')});
    Requests();
  }
};

std::string RandomLine(Prng& random) {
  const auto any = [&](const std::vector<std::string>& words) {
    return words[random.Below(words.size())];
  };
  const std::string form =
      any({"hset HNV",  "hmset HNVNV",  "hset HNVN",      "hsetnx HNV",
           "hdel HNNN", "hincrby HNV",  "hget HN",        "hmget HNNN",
           "hlen H",    "hexists HN",   "hstrlen HN",     "sadd SNN",
           "srem SNNN", "sismember SN", "smismember SNN", "scard S",
           "sadd HN",   "hget SN",      "expire H 99",    "setnx SV",
           "del S"});
  std::string line;
  for (const char letter : form) {
    if (letter == 'N') {
      line += " " + any({"a", "b", "''", std::string(2100, 'n')});
    } else if (letter == 'V') {
      line += " " + any({"1", "-3", "''", "9223372036854775807",
                         std::string(5000, 'v')});
    } else {
      line += letter;
    }
  }
  return line + "\r\n";
}

TEST_F(ElementsTest, RepliesAndStoredBytesAreThoseOfDrafts) {
  MemoryStore draft_store;
  Database draft_database(&draft_store);
  const auto run = [this](const std::string& lines, MemoryStore& store,
                          Database& database) {
    const auto client = Other(lines, &database);
    while (store.RunFirst()) {
    }
    std::string seen = client->output();
    for (const auto& [key, stored] : store.values) {
      absl::StrAppend(&seen, key, stored.value,
                      stored.lifetime == absl::InfiniteDuration());
    }
    return seen;
  };
  Prng random(1);
  for (int round = 0; round < 300; ++round) {
    std::string lines = absl::StrCat("select ", round % 2, "\r\n");
    // A transaction of several commands always runs on a draft.
    std::string transactions = lines;
    for (uint64_t i = random.Below(10); i > 0; --i) {
      const std::string line = RandomLine(random);
      lines += line;
      absl::StrAppend(&transactions, "multi\r\n", line, "ping\r\nexec\r\n");
    }
    ASSERT_EQ(
        run(lines, store_, database_),
        absl::StrReplaceAll(
            run(transactions, draft_store, draft_database),
            {{"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n", ""}, {"+PONG\r\n", ""}}))
        << lines;
  }
  EXPECT_GT(store_.selects, 50);
  EXPECT_GT(store_.edit_requests, 50);
  EXPECT_EQ(draft_store.selects + draft_store.edit_requests, 0);
}

TEST_F(ElementsTest, EditsThatWaitShareOneRequest) {
  EXPECT_EQ(
      Together({"hset h a 1\r\n", "hincrby h a -5\r\n", "hsetnx h a 9\r\n",
                "hmset h b 2\r\n", "hdel h a b c\r\n"}),
      ":1\r\n:-4\r\n:0\r\n+OK\r\n:2\r\n");
  EXPECT_EQ(Requests(), "gets 0, selects 0, writes 2");
  Together(std::vector<std::string>(200, "hincrby h n -1\r\n"));
  EXPECT_EQ(Requests(), "gets 0, selects 0, writes 3");
  EXPECT_EQ(Say("hget h n"), "$4\r\n-200\r\n");
}

TEST_F(ElementsTest, EditsBetweenOtherWritesStillShareADraftAfterAConflict) {
  store_.before_write = [this](const std::string& key) {
    if (store_.writes == 2) store_.values[key].version = ++store_.last_version;
  };
  std::vector<std::string> requests(20, "hincrby h n 1\r\n");
  for (size_t i = 1; i < requests.size(); i += 2)
    requests[i] = "expire h 99\r\n";
  Together(requests);
  EXPECT_EQ(store_.writes, 3);
  EXPECT_EQ(Say("hget h n"), "$2\r\n10\r\n");
}

TEST_F(ElementsTest, EditInDoubtIsNotRepeatedOnADraft) {
  store_.next_write_answer = absl::DeadlineExceededError("no reply");
  EXPECT_THAT(Say("hincrby h n 1"), testing::StartsWith("-UNCERTAIN"));
  EXPECT_EQ(Say("hincrby h n 1"), ":2\r\n");
}

TEST_F(ElementsTest, OnlyLargeValuesAreSelectedFromAndWaitingReadsShareThat) {
  FillLargeHash();
  EXPECT_EQ(Say("hget h f"), "$1\r\nv\r\n");
  EXPECT_EQ(Requests(), "gets 1, selects 1, writes 0");
  EXPECT_EQ(Together({"hlen h\r\n", "hexists h x\r\n", "hmget h x f\r\n",
                      "hstrlen h f\r\n"}),
            ":2\r\n:0\r\n*2\r\n$-1\r\n$1\r\nv\r\n:1\r\n");
  EXPECT_EQ(Requests(), "gets 0, selects 2, writes 0");
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Say("hstrlen h long"), ":50000\r\n");
  EXPECT_EQ(Requests(), "gets 0, selects 3, writes 0");
  EXPECT_GT(Say("hmget h long long").size(), 100'000U);
  EXPECT_EQ(Requests(), "gets 1, selects 1, writes 0");
  Say("hdel h long");
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Say("hlen h"), ":1\r\n");
  EXPECT_EQ(Requests(), "gets 2, selects 1, writes 1");
}

TEST_F(ElementsTest, ValuesThatFitIntoAMessageAreFetchedFromANearBackup) {
  const auto read_thrice = [this] {
    Requests();
    for (int i = 0; i < 3; ++i) EXPECT_EQ(Say("hget h f"), "$1\r\nv\r\n");
    return Requests();
  };
  const std::string medium(40'000, 'x');
  Do({"hset", "h", "f", "v", "long", medium});
  EXPECT_EQ(read_thrice(), "gets 1, selects 2, writes 0");
  store_.has_near_backup = true;
  EXPECT_EQ(read_thrice(), "gets 3, selects 0, writes 0");
  FillLargeHash();
  EXPECT_EQ(read_thrice(), "gets 1, selects 3, writes 0");
  Do({"hset", "h", "long", medium});
  EXPECT_EQ(read_thrice(), "gets 2, selects 1, writes 0");
}

TEST_F(ElementsTest, ReadBehindAStalledSelectFailsJustInTime) {
  FillLargeHash();
  Arrive("hget h f\r\n");
  Serve();
  shards_.stalled_prefix = "";
  Arrive("hget h f\r\n");
  Session& early = Arrive("hget h f\r\n");
  Pass(2000);
  Session& late = Arrive("hget h f\r\n");
  Pass(2500);
  EXPECT_EQ(CodesOf(early), "-TRYAGAIN");
  Pass(1700);
  EXPECT_EQ(CodesOf(late), "");
  Pass(300);
  EXPECT_EQ(CodesOf(late), "-TRYAGAIN");
}

}  // namespace
}  // namespace whale::gateway::elements_test
