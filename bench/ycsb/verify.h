// After a run: are all replicas the same?
//
// Two questions, each by itself: has every replica caught up (by status), and
// does every replica serve the same, whole value for a sample of records (by
// reads). If the pools' files are on this machine, tools/pool/compare.h also
// compares the newest record of every key. Nothing compares older records,
// because each replica cleans its log by itself.
#ifndef WHALE_BENCH_YCSB_VERIFY_H_
#define WHALE_BENCH_YCSB_VERIFY_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/ycsb/runner.h"
#include "control/rpc/cluster_client.h"
#include "proto/control.pb.h"
#include "whale/client.h"

namespace whale::bench::ycsb {

// Waits until all members of all shards say, in reports made after the call,
// that they have announced, committed and applied the same. Errors:
// kDeadlineExceeded, naming who is behind; as GetStatus.
absl::StatusOr<proto::ClusterStatus> WaitUntilReplicated(
    control::ClusterClient* coordinators, absl::Duration timeout);

// Reads `samples` of the run's records at every server of `status` that holds
// them. `stored`: as InsertSequence has it. Returns how many reads were
// compared. Errors: kDataLoss (two replicas differ, a value is not one of the
// workload's, or a record is absent and `may_be_absent` is false), what a read
// said.
absl::StatusOr<uint64_t> CompareReads(const ClientOptions& options,
                                      const proto::ClusterStatus& status,
                                      const RunOptions& run, uint64_t stored,
                                      uint64_t samples, bool may_be_absent);

// Before a run without a load. Errors: kFailedPrecondition if the first record
// exists only without its table's prefix, as releases up to 0.21.0 loaded it.
// If the cluster does not reply, the run itself reports that.
absl::Status CheckRecordsHavePrefix(const ClientOptions& options,
                                    const RunOptions& run);

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_VERIFY_H_
