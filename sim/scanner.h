// A client that scans random ranges again and again, and writes down what it
// was told. It continues with the same cursor after failures, and as another
// process.
//
// Thread-safety: none. Ownership: what the constructor gets outlives it.
#ifndef WHALE_SIM_SCANNER_H_
#define WHALE_SIM_SCANNER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/checkers/scans.h"
#include "sim/cluster.h"
#include "sim/workload.h"
#include "whale/scan.h"

namespace whale::sim {

class Scanner {
 public:
  // `seed`: of the ranges and limits, and of when they are asked for.
  Scanner(Cluster* cluster, Workload* workload, uint64_t seed)
      : cluster_(cluster), workload_(workload), random_(seed ^ 0x7363616e73) {}
  ~Scanner() { *alive_ = false; }

  // Until Stop.
  void Start() { After(kMaxPauseNs); }
  void Stop() { *alive_ = false; }
  // Calls that have succeeded.
  uint64_t scanned() const { return scans_.size(); }
  // Why the last call that failed did so.
  const std::string& refusal() const { return refusal_; }
  // As checkers::AddScans.
  checkers::Verdict AddTo(checkers::History* history) const;

 private:
  static constexpr int64_t kMaxPauseNs = 20 * kMillisecond;

  void DrawRange();
  void Ask();
  void Take(int64_t invoked, const absl::StatusOr<ScanResult>& result);
  void After(int64_t max_ns);

  Cluster* const cluster_;
  Workload* const workload_;
  Prng random_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::shared_ptr<ClientNode> client_;
  ScanOptions options_;
  std::vector<checkers::Scan> scans_;
  std::string refusal_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_SCANNER_H_
