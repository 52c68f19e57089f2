// Copies a member's settled records to a learner (replica/settled_copy.h), a
// buffer at a time: asks for it, READs it, takes it.
//
// How far the copy is stands in ReplicaState::filling, so that it goes on at
// the next source.
//
// Thread-safety: none. Lives as long as the learner.
#ifndef WHALE_NODE_ROLES_SETTLED_COPIER_H_
#define WHALE_NODE_ROLES_SETTLED_COPIER_H_

#include <algorithm>
#include <cstdint>

#include "common/ids.h"
#include "fabric/fabric.h"
#include "node/link.h"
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
  void OnCompletion(const fabric::Event& event);
  void OnConnectionLost(fabric::ConnectionId connection);

  // Nothing lands any more.
  bool idle() const { return step_ != Step::kReads; }
  // The pool had no room for the last records.
  bool lacks_room() const { return step_ == Step::kLacksRoom; }

 private:
  enum class Step : uint8_t { kAsks, kWaits, kReads, kLacksRoom };

  void Take();

  const ShardParts parts_;
  ServerId source_;
  const Epoch epoch_;

  Step step_ = Step::kAsks;
  uint32_t request_ = 0;   // number of the last one
  uint32_t requests_ = 0;  // since records were last taken
  int64_t due_at_ns_ = 0;
  int64_t posted_ns_ = 0;  // of the READ
  Link link_;
  wire::CopyPosition next_{};  // once what is being READ was taken
  uint64_t bytes_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_ROLES_SETTLED_COPIER_H_
