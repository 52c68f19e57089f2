// Letters between the process that runs a case and the nodes in its members.
// All nodes of a member share its stream.
//
// Thread-safety: any thread.
#ifndef WHALE_BENCH_REPLICATION_MAILBOX_H_
#define WHALE_BENCH_REPLICATION_MAILBOX_H_

#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "bench/hosts/line_stream.h"
#include "bench/replication/node.h"

namespace whale::bench::replication {

struct Envelope {
  uint32_t node = 0;  // the sender or receiver in the member
  Letter letter;

  std::string ToLine() const;
  // Any other line becomes a kFailure.
  static Envelope FromLine(const std::string& line);
};

// A node's end.
class Mailbox {
 public:
  Mailbox(uint32_t node, const LineStream* parent)
      : node_(node), parent_(parent) {}

  // The letter is lost if the parent is gone.
  void Send(const Letter& letter) const;
  // Never waits for the node, so the parent can always send.
  void Deliver(Letter letter);
  // Returns nothing if there is no letter and this call does not wait.
  std::optional<Letter> Receive(bool waits);

 private:
  const uint32_t node_;
  const LineStream* const parent_;
  std::mutex mutex_;
  std::condition_variable delivered_;
  std::deque<Letter> letters_;
};

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_MAILBOX_H_
