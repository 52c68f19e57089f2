// Several clients, with what a worker adds to their sessions: time, sweeps and
// a fetch budget. The timeout is the default of 5 s.
#ifndef WHALE_GATEWAY_TESTING_WORKER_FIXTURE_H_
#define WHALE_GATEWAY_TESTING_WORKER_FIXTURE_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "gateway/exec/deadlines.h"
#include "gateway/testing/session_fixture.h"
#include "gateway/testing/stalling_store.h"

namespace whale::gateway {

class WorkerTest : public SessionTest {
 protected:
  static constexpr size_t kBufferBytes = 2 << 20;

  WorkerTest() { facts_.may_flush = true; }

  // A new client, which has just sent these bytes.
  Session& Arrive(std::string_view bytes) {
    input_ns_ = stats().now_ns();
    return *clients_.emplace_back(Other(bytes, &cluster_, 8 + clients_.size()));
  }
  // Meanwhile the healthy shards reply to nothing.
  void Pause(int64_t duration_ms) {
    for (; duration_ms > 0; duration_ms -= 100) {
      stats().set_now_ns(stats().now_ns() + facts_.deadline.sweep_ns());
      FailOverdueCalls(cluster_.executor(), stats().now_ns());
      budget_.FailOverdue();
      shards_.Expire();
    }
  }
  // They reply to everything, in no time.
  void Serve() {
    do {
      budget_.Grant();
      peak_bytes_ = std::max(peak_bytes_, budget_.used_bytes());
      has_waited_ |= budget_.has_waiters();
    } while (store_.RunFirst());
  }
  void Pass(int64_t duration_ms) {
    for (Serve(); duration_ms > 0; duration_ms -= 100) {
      Pause(100);
      Serve();
    }
  }
  // The first word of each line that the client has got.
  static std::string CodesOf(Session& client) {
    std::vector<std::string> codes =
        absl::StrSplit(client.output(), "\r\n", absl::SkipEmpty());
    for (std::string& code : codes) code = code.substr(0, code.find(' '));
    return absl::StrJoin(codes, " ");
  }

  FetchBudget& fetch_budget() override { return budget_; }
  int64_t InputTimeNs() override { return input_ns_; }

  FetchBudget budget_{kBufferBytes};
  StallingStore shards_{&store_, &facts_};
  Database cluster_{&shards_};
  std::vector<std::unique_ptr<Session>> clients_;
  int64_t input_ns_ = 0;
  size_t peak_bytes_ = 0;
  bool has_waited_ = false;  // a command, for memory
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_TESTING_WORKER_FIXTURE_H_
