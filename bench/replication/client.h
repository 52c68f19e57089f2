// The clients of one group, as one node. Each does its next operation as soon
// as it has the reply to the last.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_REPLICATION_CLIENT_H_
#define WHALE_BENCH_REPLICATION_CLIENT_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "bench/replication/load.h"
#include "bench/replication/node.h"
#include "bench/replication/worker.h"

namespace whale::bench::replication {

// A case fails if clients wait for so long without any reply.
inline constexpr int64_t kMaxSilenceNs = 60'000'000'000;

class Clients : public Node {
 public:
  explicit Clients(const Machine& machine);
  bool Step() final;
  int64_t NextDeadlineNs() const final;

 protected:
  const Machine& machine() const { return machine_; }
  // Starts the operation of client `number`.
  virtual void Issue(uint32_t number, const Operation& operation) = 0;
  // Sends what was issued, and takes replies.
  virtual void Exchange() = 0;
  virtual int64_t NextExchangeNs() const = 0;
  void OnReply(uint32_t number, uint64_t version, std::string_view value);

 private:
  const Machine machine_;
  std::vector<Operation> operations_;  // by client
  std::vector<uint32_t> idle_;
  int64_t heard_at_ns_;
};

// The clients of the methods that run on Worker.
std::unique_ptr<Node> MakeEngineClients(const Machine& machine,
                                        const Engine& engine);

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_CLIENT_H_
