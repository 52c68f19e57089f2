// The one rule of the crossing test: a call gives the right result or an error,
// and an error only where the guarantees allow it.
//
// Events say which exceptions of docs/guarantees.md they bring about. The judge
// never asks the cluster what it thinks of itself.
//
// Thread-safety: none. Ownership: the world outlives it.
#ifndef WHALE_SIM_CROSSING_JUDGE_H_
#define WHALE_SIM_CROSSING_JUDGE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "sim/run.h"
#include "sim/world.h"

namespace whale::sim::crossing {

enum class Excuse : uint8_t {
  kOutage,    // more has failed at once than a shard survives
  kFull,      // a pool is full
  kFeedGap,   // a log may be cleaned early, or a split's handover be lost
  kLoss,      // an operator has declared data lost
  kRollback,  // all machines were put back to a snapshot
};

class Judge {
 public:
  explicit Judge(World* world) : world_(world) {}

  // The excuse holds from Begin until `after_ns` after End. They may nest.
  void Begin(Excuse excuse) { ++Of(excuse).open; }
  void End(Excuse excuse, int64_t after_ns);
  // The excuse holds now, and for `after_ns`.
  void Grant(Excuse excuse, int64_t after_ns = 0) {
    Begin(excuse);
    End(excuse, after_ns);
  }
  // Returns true if it has held at some time from `since_ns` on.
  bool Holds(Excuse excuse, int64_t since_ns) const;

  // `who` has failed in something that began at `since_ns`.
  void OnError(std::string_view who, const absl::Status& error,
               int64_t since_ns);
  // Only the first failure counts.
  void Fail(Result result, std::string problem);

  bool has_failed() const { return result_ != Result::kOk; }
  Result result() const { return result_; }
  const std::string& problem() const { return problem_; }

 private:
  static constexpr size_t kExcuses = 5;
  struct Window {
    int open = 0;
    int64_t until_ns = -1;
  };

  Window& Of(Excuse excuse) { return windows_.at(static_cast<size_t>(excuse)); }
  bool Allows(absl::StatusCode code, int64_t since_ns) const;

  World* const world_;
  std::array<Window, kExcuses> windows_{};
  Result result_ = Result::kOk;
  std::string problem_;
};

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_JUDGE_H_
