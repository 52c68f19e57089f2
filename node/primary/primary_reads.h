// Reads at the primary: from the index, which has all that is committed. They
// pass the read gate first (protocol, section 6).
//
// Thread-safety: none. Lives as long as the primary role.
#ifndef WHALE_NODE_PRIMARY_PRIMARY_READS_H_
#define WHALE_NODE_PRIMARY_PRIMARY_READS_H_

#include <string>
#include <utility>
#include <vector>

#include "node/clients/get.h"
#include "node/roles/shard_parts.h"
#include "primary/appender.h"
#include "primary/reply_queue.h"

namespace whale::node {

class PrimaryReads {
 public:
  explicit PrimaryReads(const ShardParts& parts) : parts_(parts) {}

  // Orders time records for gets of keys that have expired. Outlives it.
  void set_appender(primary::Appender* appender) { appender_ = appender; }

  void Serve(const Get& get);
  // The commit watermark has moved.
  void OnCommitted() {
    if (!for_time_.empty()) ServeAfterTime();
  }
  // Answers a write that had no effect. The record that it observed is
  // committed.
  void AnswerNoEffect(const primary::WaitingReply& reply);
  // Returns true if gets wait until a time record is committed.
  bool awaits_time() const { return !for_time_.empty(); }
  void Stop();

 private:
  // A get that waits until a time record is committed; owns its key.
  struct ForTime {
    Get get;
    std::string key;
    Lsn record;
    int64_t since_ns = 0;
  };

  void Answer(const Get& get);
  [[gnu::noinline]] void AnswerOnceConfirmed(const Get& get);
  [[gnu::always_inline]] inline void AnswerKey(const Get& get, bool wants_head);
  [[gnu::noinline]] void AnswerBundleOrHead(const Get& get);
  [[gnu::noinline]] void AwaitTime(const Get& get,
                                   const logstore::RecordHeader& record);
  void ServeAfterTime();

  const ShardParts parts_;
  primary::Appender* appender_ = nullptr;
  std::vector<ForTime> for_time_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_PRIMARY_READS_H_
