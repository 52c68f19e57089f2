// Clients that transfer amounts between the keys of one group in batches, and
// others that look at all accounts: by reads that a batch confirms, by
// snapshots, and by the shard's changes. An account of 0 is deleted, so keys
// come and go. The last teller only counts, by sequences.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_BANK_H_
#define WHALE_SIM_BANK_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/base/batch_request.h"
#include "client/base/snapshot_reader.h"
#include "common/prng.h"
#include "sim/checkers/transfers.h"
#include "sim/client_node.h"
#include "sim/cluster.h"

namespace whale::sim {

class Bank {
 public:
  // REQUIRES before Start: the cluster has key tags or a single shard.
  Bank(Cluster* cluster, uint64_t seed) : cluster_(cluster), random_(seed) {}
  ~Bank() { *alive_ = false; }
  Bank(const Bank&) = delete;
  Bank& operator=(const Bank&) = delete;

  // Such keys belong to the bank, and the history has nothing of them.
  static bool Owns(std::string_view key) { return key.starts_with("{bank}"); }

  void Start();
  void Stop() { stopped_ = true; }
  bool is_quiet() const { return working_ == 0; }
  // Reads all accounts and counts, again and again until that succeeds.
  void StartFinalAudit() { Audit(/*is_final=*/true); }
  bool is_audited() const { return is_audited_; }

  const checkers::Transfers& transfers() const { return transfers_; }
  uint64_t acknowledged() const;

 private:
  // Numbers that were read, and the conditions under which they still hold.
  struct Reading {
    std::vector<std::string> keys;
    std::vector<int64_t> numbers;
    client::BatchRequest batch;
  };
  using ReadDone = std::function<void(Reading*)>;  // nullptr: a read failed

  void Later(std::function<void()> action);
  // Gets the keys one after the other.
  void Read(ClientNode* client, const std::shared_ptr<Reading>& reading,
            const ReadDone& done);
  void Send(ClientNode* client, const client::BatchRequest& batch,
            std::function<void(const absl::Status&)> done);
  void Transfer(size_t teller);
  void Write(const std::string& key, int64_t number,
             client::BatchRequest* batch);
  void Audit(bool is_final);
  bool HasVersion22() const;
  void CountInOrder();
  // `done` gets all bytes. Either way, `again` follows later.
  void TakeSnapshot(const client::SnapshotRequest& request,
                    std::function<void(std::string_view bytes)> done,
                    std::function<void()> again);
  void LookAtValues();
  void LookAtNames();
  void Follow(uint64_t max_bytes);

  Cluster* const cluster_;
  Prng random_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::vector<std::shared_ptr<ClientNode>> clients_;  // the last one looks
  checkers::Transfers transfers_;
  std::vector<int64_t> followed_;  // the balances below `followed_lsn_`
  uint64_t followed_lsn_ = 0;
  uint32_t followed_among_ = 0;  // the bank's shard is its place among so many
  size_t working_ = 0;
  bool stopped_ = false;
  bool is_audited_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_BANK_H_
