// One client writes rising numbers to a key. Another reads the key from one
// server every millisecond, and checks that it gets no number that was replaced
// before it asked.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_FAILOVER_READ_PROBE_H_
#define WHALE_SIM_FAILOVER_READ_PROBE_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

#include "sim/cluster.h"

namespace whale::sim {

class ReadProbe {
 public:
  ReadProbe(Cluster* cluster, uint32_t server)
      : cluster_(cluster),
        server_(server),
        writer_(cluster->AddClient()),
        reader_(cluster->AddClient()) {
    Write();
    Read();
  }
  ~ReadProbe() { *running_ = false; }
  ReadProbe(const ReadProbe&) = delete;
  ReadProbe& operator=(const ReadProbe&) = delete;

  // The reader keeps the map that it has.
  void FreezeMap() {
    cluster_->network().CutLink(reader_->node(), kCoordinatorNode);
  }
  // Forgets all but stale reads.
  void Reset() {
    reads = failed_reads = 0;
    longest_read_ns = longest_write_ns = 0;
  }

  uint64_t reads = 0;  // that succeeded
  uint64_t failed_reads = 0;
  uint64_t stale_reads = 0;
  uint64_t written = 0;
  int64_t longest_read_ns = 0;
  int64_t longest_write_ns = 0;

 private:
  int64_t NowNs() const { return cluster_->world().now_ns(); }
  void Later(void (ReadProbe::*next)()) {
    cluster_->world().After(kMillisecond, [this, next, running = running_] {
      if (*running) (this->*next)();
    });
  }
  void Write() {
    const std::string value = std::to_string(written + 1);
    writer_->Submit(
        {.type = client::OperationType::kPut,
         .key = "probe",
         .value = value,
         .timeout_ns = 60 * kSecond},
        [this, since_ns = NowNs()](const client::OperationResult& result) {
          written += result.status.ok() ? 1 : 0;
          longest_write_ns = std::max(longest_write_ns, NowNs() - since_ns);
          Later(&ReadProbe::Write);
        });
  }
  // Reads overlap, so that a refused one does not hold up the next.
  void Read() {
    Later(&ReadProbe::Read);
    if (written == 0) return;
    reader_->Submit({.type = client::OperationType::kGet,
                     .key = "probe",
                     .replica = server_,
                     .timeout_ns = 300 * kMillisecond},
                    [this, least = written,
                     since_ns = NowNs()](const client::OperationResult& got) {
                      if (!got.status.ok()) {
                        ++failed_reads;
                        return;
                      }
                      ++reads;
                      stale_reads += std::stoull(got.value) < least ? 1 : 0;
                      longest_read_ns =
                          std::max(longest_read_ns, NowNs() - since_ns);
                    });
  }

  Cluster* const cluster_;
  const uint32_t server_;
  const std::shared_ptr<bool> running_ = std::make_shared<bool>(true);
  const std::shared_ptr<ClientNode> writer_;
  const std::shared_ptr<ClientNode> reader_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_READ_PROBE_H_
