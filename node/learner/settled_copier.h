// Copies a member's settled records to a learner (replica/settled_copy.h), a
// chunk at a time: asks for it, READs it, takes it. With a long round trip,
// chunks grow, and the next one is asked for while the last one is being READ.
//
// How far the copy is stands in ReplicaState::filling, so that it goes on at
// the next source.
//
// Thread-safety: none. Lives as long as the learner.
#ifndef WHALE_NODE_LEARNER_SETTLED_COPIER_H_
#define WHALE_NODE_LEARNER_SETTLED_COPIER_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "chain/copy_window.h"
#include "common/ids.h"
#include "fabric/fabric.h"
#include "node/roles/shard_parts.h"
#include "proto/peer_messages.h"

namespace whale::node {

class SettledCopier {
 public:
  SettledCopier(const ShardParts& parts, ServerId source, Epoch epoch)
      : parts_(parts), source_(source), epoch_(epoch) {}

  ServerId source() const { return source_; }
  // Asks this member from now on.
  void SetSource(ServerId source);
  // Requests in a row that have brought nothing.
  uint32_t failures() const { return requests_ - std::min(requests_, 1U); }

  // Asks for the next records, unless that is not due yet. Returns true if it
  // did.
  bool Turn();
  int64_t NextDeadlineNs() const;
  // Returns the bytes that are being READ now; 0: the message is of no use.
  uint64_t OnSettled(const wire::Settled& message);
  void OnCompletion(size_t buffer, const fabric::Event& event);
  void OnConnectionLost(fabric::ConnectionId connection);

  // Nothing lands any more.
  bool idle() const { return !Has(Step::kReads); }
  // The pool had no room for the last records.
  bool lacks_room() const { return lacks_room_; }

 private:
  enum class Step : uint8_t { kFree, kAsked, kReads, kLanded };
  // One buffer at the source, and its counterpart here.
  struct Chunk {
    Step step = Step::kFree;
    wire::CopyPosition from{};
    wire::CopyPosition next{};
    uint64_t bytes = 0;
    uint32_t checksum = 0;
    fabric::ConnectionId connection;
    int64_t since_ns = 0;  // in this step
  };

  bool Has(Step step) const {
    return chunks_[0].step == step || chunks_[1].step == step;
  }
  // Returns the buffer for the next request; none if that has to wait.
  std::optional<size_t> BufferToAsk() const;
  void Ask(size_t buffer);
  bool PostRead(size_t buffer, const wire::BufferGrant& records);
  void TakeLanded();
  void Take(size_t buffer);

  const ShardParts parts_;
  ServerId source_;
  const Epoch epoch_;

  std::array<Chunk, 2> chunks_;
  chain::CopyWindow window_;
  bool has_replied_ = false;  // the source
  bool lacks_room_ = false;
  uint32_t request_ = 0;   // number of the last one
  uint32_t requests_ = 0;  // since records were last taken
  int64_t reply_ns_ = 0;   // how long the last reply took
  int64_t ask_at_ns_ = 0;
  int64_t take_at_ns_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_LEARNER_SETTLED_COPIER_H_
