// The harness in several processes: each has its own clients, all begin at the
// same moment, and their results are summed up.
//
// The processes are forked, or launched on other hosts, while the program has
// one thread, and wait for what the parent says: a phase, and to whom. A
// process that dies ends the phase with an error.
//
// Thread-safety: none. Ownership: a Team owns its processes; they end with it,
// and with their parent however it dies.
#ifndef WHALE_BENCH_YCSB_TEAM_H_
#define WHALE_BENCH_YCSB_TEAM_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/hosts/members.h"
#include "bench/ycsb/runner.h"

namespace whale::bench::ycsb {

class Team {
 public:
  // In a child: runs one phase of its share against `target`, calls the other
  // two as RunPhase does.
  using Body = std::function<absl::StatusOr<PhaseResult>(
      uint32_t process, Phase phase, const std::string& target,
      const std::function<bool(const Progress&)>& report,
      const std::function<int64_t()>& start)>;

  // Forks `processes` children that run `body` for every phase.
  // REQUIRES: no other thread. Errors: kResourceExhausted.
  static absl::StatusOr<std::unique_ptr<Team>> Fork(uint32_t processes,
                                                    const Body& body);
  // Launches a process for each of `hosts`, which must call Serve. `call` gets
  // its number. REQUIRES: no other thread. Errors: as Members::Launch.
  static absl::StatusOr<std::unique_ptr<Team>> Launch(
      const Launcher& launcher, const std::vector<Host>& hosts,
      const std::function<Members::Call(uint32_t process)>& call,
      const std::function<bool()>& is_interrupted);
  // The life of a process. Exits as soon as the stream ends.
  [[noreturn]] static void Serve(uint32_t process, LineStream* parent,
                                 const Body& body);

  // `total`: operations, for `report`, which is as
  // RunPhase's. After an error the team is of no use.
  // Errors: kUnavailable (what a child said, or it died); kCancelled (by
  // `report`).
  absl::StatusOr<PhaseResult> Run(
      Phase phase, const std::string& target, uint64_t total,
      const std::function<bool(const Progress&)>& report);

 private:
  // Of one member in the current phase.
  struct Share {
    uint64_t done = 0;
    uint64_t failed = 0;
  };
  struct Tally {
    std::vector<Share> shares;
    size_t ready = 0;
    size_t finished = 0;
    Progress progress;
    PhaseResult all;
  };

  Team() = default;
  void Say(const std::string& line);
  // Waits briefly, and takes all lines that have come.
  absl::Status Listen(Tally* tally);
  static absl::Status Take(const std::string& line, Share* share, Tally* tally);

  Members members_;
  bool shares_clock_ = true;
  std::function<bool()> is_interrupted_ = [] { return false; };
};

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_TEAM_H_
