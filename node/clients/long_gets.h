// Gets of long values that wait for their turn.
//
// Copying one long value takes as long as hundreds of short requests. If a
// server did that for each get as it arrives, a short request would wait behind
// the gets of all other clients. So a turn serves long gets only up to a number
// of bytes, and the server takes all new requests before it serves more.
//
// A get that waits has not looked at its key yet. The clients' credits bound
// how many wait.
//
// Thread-safety: none.
#ifndef WHALE_NODE_CLIENTS_LONG_GETS_H_
#define WHALE_NODE_CLIENTS_LONG_GETS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "common/units.h"
#include "fabric/fabric.h"
#include "node/clients/client_port.h"

namespace whale::node {

class LongGets {
 public:
  // A get of a value with more bytes is long.
  static constexpr uint64_t kMaxShortBytes = 128 * kKiB;

  struct Waiting {
    ClientRequest request;  // its key is not valid
    std::string key;
    uint64_t value_bytes = 0;  // when the get arrived
    bool has_passed = false;   // the read gate
  };

  // Returns true if the get may be served now. Otherwise it waits.
  bool Admit(const ClientRequest& request, uint64_t value_bytes,
             uint64_t turn) {
    if (waiting_.empty() && Spend(value_bytes, turn)) return true;
    waiting_.push_back({request, std::string(request.key), value_bytes});
    return false;
  }
  void Add(Waiting get) { waiting_.push_back(std::move(get)); }
  // Returns the oldest get, if this turn may still serve one.
  std::optional<Waiting> Next(uint64_t turn) {
    if (waiting_.empty() || !Spend(waiting_.front().value_bytes, turn)) {
      return std::nullopt;
    }
    Waiting first = std::move(waiting_.front());
    waiting_.pop_front();
    return first;
  }
  bool empty() const { return waiting_.empty(); }
  void OnConnectionLost(fabric::ConnectionId connection) {
    std::erase_if(waiting_, [connection](const Waiting& get) {
      return get.request.connection == connection;
    });
  }

 private:
  static constexpr uint64_t kBytesPerTurn = 512 * kKiB;

  bool Spend(uint64_t bytes, uint64_t turn) {
    if (std::exchange(turn_, turn) != turn) spent_bytes_ = 0;
    if (spent_bytes_ >= kBytesPerTurn) return false;
    spent_bytes_ += bytes;
    return true;
  }

  std::deque<Waiting> waiting_;
  uint64_t turn_ = 0;
  uint64_t spent_bytes_ = 0;  // in that turn
};

}  // namespace whale::node

#endif  // WHALE_NODE_CLIENTS_LONG_GETS_H_
