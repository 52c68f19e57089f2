// The event loop that drives many independent clients from one thread.
//
// It sleeps between events, because it shares its cores with the servers.
//
// Thread-safety: none. Failure: it is unusable after an error.
#ifndef WHALE_BENCH_DEPLOYED_DRIVER_LOAD_H_
#define WHALE_BENCH_DEPLOYED_DRIVER_LOAD_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/deployed/driver/connection.h"
#include "bench/deployed/driver/poller.h"
#include "bench/deployed/driver/schedule.h"

namespace whale::bench::deployed {

struct Workload {
  bool is_put = true;
  uint32_t clients = 1;  // that take part
  uint64_t first_key = 0;
  uint64_t keys = 1;
  bool is_sequential = false;  // otherwise keys are uniformly random
};

// The value of every key: bytes that do not compress.
std::string ValueOf(size_t bytes);

class Load {
 public:
  explicit Load(size_t value_bytes) : value_(ValueOf(value_bytes)) {}
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  absl::Status AddClient(const std::function<Connected(const Done&)>& connect);
  absl::StatusOr<Tally> Run(const Plan& plan, const Workload& workload);

 private:
  struct Member {
    std::unique_ptr<Connection> connection;
    int64_t timer_ns = 0;
    bool needs_flush = false;
  };

  void Touch(uint32_t client);
  absl::Status Receive(uint32_t client);
  absl::Status Flush();
  absl::Status RunTimers(int64_t now_ns);
  absl::Status Wait();

  const std::string value_;
  Poller poller_;
  std::vector<Member> clients_;
  std::vector<uint32_t> touched_;
  int64_t first_timer_ns_ = 0;  // may be too early
  std::unique_ptr<Schedule> schedule_;
};

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_LOAD_H_
