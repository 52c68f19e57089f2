// Threads that each wait for their put of 100 bytes, as most programs do.
// Prints the puts per second, and the number of all puts.
//
//   whale_blocking_threads --store shared --port 7400 --threads 32 --puts
//   100000
//
// bench/tables/threads.py compares the stores.
#include <CLI/CLI.hpp>
#include <atomic>
#include <barrier>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "bench/peers/redis_store.h"
#include "common/prng.h"
#include "whale/client.h"
#include "whale/shared_client.h"

namespace {

constexpr uint64_t kKeys = 100'000;
// Of each thread before the clock starts. They open connections and sessions.
constexpr int kWarmUpPuts = 10;

struct Flags {
  std::string store = "shared";
  uint16_t port = 7400;
  int threads = 32;
  int64_t puts = 100'000;
};

using Put = std::function<absl::Status(const std::string& key,
                                       const std::string& value)>;

void Check(const absl::Status& status) {
  if (status.ok()) return;
  std::fprintf(stderr, "whale_blocking_threads: %s\n",
               status.ToString().c_str());
  std::_Exit(2);
}

template <typename T>
std::shared_ptr<T> Opened(absl::StatusOr<std::unique_ptr<T>> result) {
  Check(result.status());
  return *std::move(result);
}

std::string AnyKey(whale::Prng* random) {
  return "key" + std::to_string(random->Below(kKeys));
}

template <typename AnyClient>
std::shared_ptr<AnyClient> Connect(uint16_t port) {
  return Opened(
      AnyClient::Connect({.coordinators = {"127.0.0.1:" + std::to_string(port)},
                          .timeout = absl::Seconds(60)}));
}

template <typename AnyClient>
Put PutOfWhale(uint16_t port) {
  const auto client = Connect<AnyClient>(port);
  return [client](const std::string& key, const std::string& value) {
    return client->Put(key, value).status();
  };
}

// SET and WAIT 2 in one packet. WAIT blocks its connection, so each thread has
// its own.
Put PutOfRedis(uint16_t port) {
  const auto store =
      Opened(whale::bench::peers::RedisStore::Open({.port = port}));
  return [store](const std::string& key, const std::string& value) {
    absl::Status status;
    store->Write(key, value,
                 [&status](const absl::Status& done) { status = done; });
    while (store->Poll(/*wait_ns=*/1'000'000) == 0) {
    }
    return status;
  };
}

void Report(const Flags& flags, std::chrono::duration<double> took) {
  std::printf("%.0f %s\n", static_cast<double>(flags.puts) / took.count(),
              std::to_string(flags.puts + int64_t{kWarmUpPuts} * flags.threads)
                  .c_str());
}

void MeasureThreads(const Flags& flags) {
  const Put shared = flags.store == "shared"
                         ? PutOfWhale<whale::SharedClient>(flags.port)
                         : nullptr;
  std::vector<std::chrono::steady_clock::time_point> times;
  times.reserve(2);
  std::barrier phase(flags.threads, [&times]() noexcept {
    times.push_back(std::chrono::steady_clock::now());
  });
  std::atomic<int64_t> left = flags.puts;
  const auto work = [&](int thread) {
    Put put = shared;
    if (flags.store == "own") put = PutOfWhale<whale::Client>(flags.port);
    if (flags.store == "redis") put = PutOfRedis(flags.port);
    whale::Prng random(thread + 1);
    const std::string value(100, 'v');
    const auto put_any = [&] { Check(put(AnyKey(&random), value)); };
    for (int i = 0; i < kWarmUpPuts; ++i) put_any();
    phase.arrive_and_wait();
    while (left.fetch_sub(1, std::memory_order_relaxed) > 0) put_any();
    phase.arrive_and_wait();
  };
  std::vector<std::thread> threads;
  threads.reserve(flags.threads);
  for (int thread = 0; thread < flags.threads; ++thread)
    threads.emplace_back(work, thread);
  for (std::thread& thread : threads) thread.join();
  Report(flags, times[1] - times[0]);
}

}  // namespace

int main(int argc, char** argv) {
  Flags flags;
  CLI::App app("Measures puts of threads that each wait for theirs");
  app.option_defaults()->always_capture_default();
  app.add_option("--store", flags.store,
                 "shared: one client of Whale; own: one for each thread; "
                 "redis: SET and WAIT 2")
      ->check(CLI::IsMember({"shared", "own", "redis"}));
  app.add_option("--port", flags.port,
                 "of the coordinator or of Redis, on 127.0.0.1");
  app.add_option("--threads", flags.threads)->check(CLI::Range(1, 4096));
  app.add_option("--puts", flags.puts, "of all threads together")
      ->check(CLI::PositiveNumber);
  CLI11_PARSE(app, argc, argv);
  MeasureThreads(flags);
  return 0;
}
