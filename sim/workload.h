// Clients that do random things to few keys and write down what they saw.
//
// Each client keeps several asynchronous operations in flight. Every value
// written is unique: it begins with its name, the rest follows from the name,
// and every value read is checked against that, so the history holds names
// only. The head of a value has its name too, so the history has a read of a
// head as a get. Clients can be killed: their unfinished operations then have
// an unknown outcome.
//
// Thread-safety: none. Ownership: cluster and history outlive the workload.
#ifndef WHALE_SIM_WORKLOAD_H_
#define WHALE_SIM_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/testing/get_calls.h"
#include "sim/checkers/history.h"
#include "sim/cluster.h"

namespace whale::sim {

struct WorkloadOptions {
  uint32_t clients = 3;
  uint32_t readers = 0;  // the first ones of these, which only read
  uint32_t keys = 6;
  uint32_t kept_keys = 0;  // the last ones of these, which are only ever put
  uint32_t in_flight = 8;  // per client
  uint64_t max_value_bytes = 2000;
  uint64_t max_key_bytes = 40;
  int64_t think_ns = 2 * kMillisecond;  // mean pause before the next operation
  // Not 0: the operations of all clients start together, within so long.
  int64_t burst_ns = 0;
  int64_t min_timeout_ns = 200 * kMillisecond;
  int64_t max_timeout_ns = 2 * kSecond;
  int64_t max_get_timeout_ns = INT64_MAX;
  // Relative frequencies.
  uint32_t gets = 10, puts = 6, deletes = 1, compares = 2, delete_ifs = 1;
  // Share of the puts whose keys disappear after up to so long.
  double lifetimes = 0;
  int64_t max_lifetime_ms = 0;
  uint64_t max_written_bytes = UINT64_MAX;  // then only gets
  double any_replica = 0.3;
  double pinned_replica = 0.3;
  double further_gets = 0;  // share of the gets that start together with others
  double heads = 0;         // share of the gets that ask only for the head
  double weak = 0.05;
  double full_durability = 0.05;
};

// `name` and then bytes that follow from it, `length_bytes` in all (at least
// the name and one byte).
std::string MakeValue(std::string_view name, size_t length_bytes);
// The name of a value; of bytes that nobody can have written: a text that
// starts with "damaged".
std::string NameOfValue(std::string_view value);

// Keys are of all lengths; the history has what stands before the first dot.
std::string NameOfKey(std::string_view key);

class Workload {
 public:
  Workload(Cluster* cluster, const WorkloadOptions& options,
           checkers::History* history);
  ~Workload();

  void Start();
  // No new operations; those in flight go on.
  void Stop() { stopped_ = true; }
  // Nothing is in flight.
  bool Quiet() const;
  // The client with this position dies, and a new one takes its place.
  void RestartClient(size_t position);
  // Adds a client that does only what Submit tells it, and returns its
  // position. `host`: as for Cluster::AddClient.
  size_t AddIdleClient(uint32_t host);
  size_t client_count() const { return options_.clients; }  // without idle ones
  ClientNode& client(size_t position) { return *clients_[position].node; }
  const std::vector<std::string>& keys() const { return keys_; }
  uint64_t operations() const { return operations_; }
  uint64_t answered() const { return answered_; }
  uint64_t bundled_values() const { return gets_.bundled_values(); }

  // One operation of the client at `position`, recorded in the history;
  // `done` gets its number there. While clients read heads, the first 8 bytes
  // and the length must tell a value from all others.
  void Submit(size_t position, const client::Operation& operation,
              std::string_view value_name, bool final_read,
              std::function<void(size_t number)> done, bool wants_head = false);
  // The time for the history. Strictly growing, so that no two events are taken
  // for simultaneous.
  int64_t Stamp();

 private:
  struct Client {
    std::shared_ptr<ClientNode> node;
    std::shared_ptr<bool> alive;
    uint32_t number = 0;
    uint32_t in_flight = 0;
  };

  void Next(size_t position);
  void SubmitRandom(size_t position);
  // As NameOfValue, for the head of a value.
  std::string NameOfHead(const client::OperationResult& head) const;
  void Finish(size_t number, const client::OperationResult& result);

  Cluster* const cluster_;
  World* const world_;
  const WorkloadOptions options_;
  checkers::History* const history_;
  std::vector<std::string> keys_;
  // A version that some client was told, by name of the key.
  std::map<std::string, uint64_t> seen_versions_;
  // The names of written values, by their head and length.
  std::map<std::pair<std::string, size_t>, std::string> names_by_head_;
  client::GetCalls gets_;
  std::vector<Client> clients_;
  bool stopped_ = false;
  uint32_t next_client_number_ = 1;
  uint64_t next_value_ = 1;
  uint64_t operations_ = 0;
  uint64_t answered_ = 0;
  uint64_t written_bytes_ = 0;
  int64_t last_stamp_ = 0;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_WORKLOAD_H_
