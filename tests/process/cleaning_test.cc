// Cleaning on whole clusters. Servers that are killed with kill -9 while they
// clean lose nothing that was acknowledged, and nothing that was deleted comes
// back. Keys that come and go leave no rest that fills the pools.
//
// PROCESS_TEST_KILLS: kills; PROCESS_TEST_POOLS: bytes of the keys that come
// and go, in sizes of a pool; PROCESS_TEST_POOL_MIB: that size;
// PROCESS_TEST_SHARDS: the shards that share it.
#include <signal.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <memory>
#include <regex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/prng.h"
#include "gtest/gtest.h"
#include "tests/process/cluster_fixture.h"
#include "tests/support/test_size.h"

namespace whale::process_test::cleaning_test {
namespace {

// The writer's keys fill half of what the pools can hold.
const uint64_t kKeys = SampleOrFull(12'500, 50'000);
const size_t kWriterValueBytes = SampleOrFull(4000, 1000);
constexpr size_t kValueBytes = 1000;
constexpr int kTimeoutMs = 60'000;

std::string KeyOf(uint64_t number) { return absl::StrCat("key", number); }

// Writes and deletes keys until it is destroyed, and knows what they have.
class Writer {
 public:
  explicit Writer(const Cluster& cluster)
      : client_(cluster.Connect()), thread_([this] { Run(); }) {}
  ~Writer() {
    stop_ = true;
    if (thread_.joinable()) thread_.join();
  }

  void StopAndCheck() {
    stop_ = true;
    thread_.join();
    size_t wrong = 0;
    for (uint64_t key = 0; key < kKeys; ++key) {
      const auto found = client_->Get(KeyOf(key));
      const std::string value = found.ok() ? found->value : "";
      wrong += !(found.ok() || absl::IsNotFound(found.status())) ||
               value != values_[key];
    }
    EXPECT_EQ(wrong, 0u) << "of " << kKeys << " keys";
  }

 private:
  void Run() {
    Prng random(1);
    for (uint64_t i = 0; !stop_; ++i) {
      const uint64_t key = i < kKeys ? i : random.Below(kKeys);
      std::string value = absl::StrCat(i, " ");
      value.resize(kWriterValueBytes, 'v');
      if (random.Chance(0.1)) value.clear();
      // A deadline that passes leaves the outcome open, so try again.
      while (!(value.empty() ? Deleted(key) : Put(key, value))) {
      }
      values_[key] = std::move(value);
    }
  }
  bool Put(uint64_t key, const std::string& value) {
    return client_->Put(KeyOf(key), value).ok();
  }
  bool Deleted(uint64_t key) {
    const absl::Status status = client_->Delete(KeyOf(key)).status();
    return status.ok() || absl::IsNotFound(status);
  }

  const std::unique_ptr<Client> client_;
  std::vector<std::string> values_ = std::vector<std::string>(kKeys);
  std::atomic<bool> stop_ = false;
  std::thread thread_;
};

int FromEnvironment(const char* name, int otherwise) {
  const char* const given = std::getenv(name);
  return given == nullptr ? otherwise : std::atoi(given);
}

// The sum of a number that each replica reports.
double SumOf(const Cluster& cluster, const std::string& name) {
  const std::regex number("\"" + name + "\": ?([0-9.]+)");
  const std::string status = cluster.Whale({"status", "--json"}).output;
  double sum = 0;
  for (std::sregex_iterator it(status.begin(), status.end(), number), end;
       it != end; ++it) {
    sum += std::stod((*it)[1]);
  }
  return sum;
}
double GatheredBytes(const Cluster& cluster) {
  return SumOf(cluster, "gathered_bytes");
}

// Keeps many writes in flight, and counts those that fail.
class Stream {
 public:
  explicit Stream(const Cluster& cluster) : client_(cluster.Connect()) {}

  void Put(uint64_t key, const std::string& value) {
    client_->PutAsync(KeyOf(key), value, {}, Done());
  }
  void Delete(uint64_t key) { client_->DeleteAsync(KeyOf(key), {}, Done()); }
  // Returns once at most `most` writes are in flight.
  void Wait(size_t most) {
    while (client_->in_flight() > most) client_->Poll(absl::Seconds(1));
  }
  uint64_t failed() const { return failed_; }
  const std::string& error() const { return error_; }

 private:
  Client::WriteDone Done() {
    return [this](const absl::StatusOr<WriteResult>& result) {
      // A delete may overtake the put of its key.
      if (result.ok() || absl::IsNotFound(result.status())) return;
      ++failed_;
      error_ = result.status().ToString();
    };
  }

  uint64_t failed_ = 0;
  std::string error_;
  const std::unique_ptr<Client> client_;
};

TEST(CleaningTest, ServersThatAreKilledWhileTheyCleanLoseNothing) {
  const int kills = FromEnvironment("PROCESS_TEST_KILLS", SampleOrFull(1, 4));
  Cluster cluster(
      {"--lease", kShortLease, "--shards", "1", "--pool-bytes", "128MiB"});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  Writer writer(cluster);
  Prng random(2);
  for (int i = 0; i < kills; ++i) {
    ASSERT_NO_FATAL_FAILURE(cluster.AwaitWhole());
    const double before = GatheredBytes(cluster);
    // The writer must fill most of a pool first, which a busy machine slows.
    ASSERT_TRUE(WaitFor([&] { return GatheredBytes(cluster) > before; },
                        10 * kTimeoutMs))
        << "nothing is cleaned: " << cluster.Whale({"status"}).output;
    const std::vector<pid_t> servers = cluster.Pids("serve");
    kill(servers[random.Below(servers.size())], SIGKILL);
  }
  ASSERT_NO_FATAL_FAILURE(cluster.AwaitWhole());
  writer.StopAndCheck();
  EXPECT_EQ(cluster.Stop(), 0);
}

TEST(CleaningTest, KeysThatComeAndGoBesideColdDataDoNotFillThePools) {
  const uint64_t pool_bytes =
      uint64_t{1 << 20} * FromEnvironment("PROCESS_TEST_POOL_MIB", 128);
  // Metadata, the cleaner and new records need eight slots.
  const uint64_t cold_bytes = (pool_bytes - (64 << 20)) * 7 / 10;
  constexpr uint64_t kShortLived = 10'000;     // keys at a time
  constexpr uint64_t kRecordBytes = 192 + 64;  // of a put and its delete
  constexpr uint64_t kHeaderBytes = 64;
  constexpr size_t kInFlight = 256;
  const uint64_t pools =
      FromEnvironment("PROCESS_TEST_POOLS", SampleOrFull(2, 3));
  const uint64_t shards = FromEnvironment("PROCESS_TEST_SHARDS", 1);
  Cluster cluster({"--lease", kShortLease, "--shards", std::to_string(shards),
                   "--pool-bytes", std::to_string(pool_bytes)});
  ASSERT_NO_FATAL_FAILURE(cluster.Start());
  Stream stream(cluster);
  uint64_t next = 0;
  const std::string cold(kValueBytes, 'c');
  for (; next < cold_bytes / (kValueBytes + kHeaderBytes); ++next) {
    stream.Put(next, cold);
    stream.Wait(kInFlight);
  }
  stream.Wait(0);
  ASSERT_EQ(stream.failed(), 0u) << stream.error();
  const std::string value(100, 's');
  const uint64_t end = next + pools * pool_bytes / kRecordBytes;
  std::vector<double> tombstones;  // parts of a pool
  for (uint64_t first = next; next < end; ++next) {
    stream.Put(next, value);
    if (next >= first + kShortLived) stream.Delete(next - kShortLived);
    if (next % 200'000 == 0) {
      tombstones.push_back(SumOf(cluster, "tombstone_bytes") / kReplicas /
                           pool_bytes);
    }
    stream.Wait(kInFlight);
  }
  stream.Wait(0);
  EXPECT_EQ(stream.failed(), 0u) << stream.error();
  std::ranges::sort(tombstones);
  const double median = tombstones[tombstones.size() / 2];
  EXPECT_LT(median, 0.1);  // a slot is 7 % of 128 MiB
  RecordProperty("median_tombstones", std::to_string(median));
  RecordProperty("most_tombstones", std::to_string(tombstones.back()));
  EXPECT_EQ(cluster.Stop(), 0);
}

}  // namespace
}  // namespace whale::process_test::cleaning_test
