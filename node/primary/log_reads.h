// Lets clients read the shard's log at the primary (docs/internals/protocol.md,
// section 18): what is committed, as far back as the run goes and the
// client's token permits. Conditions are those for reads of keys.
//
// The server looks at the records only for reads with a filter, and for clients
// that do not know typed values.
//
// Thread-safety: none. Lives as long as the primary role.
#ifndef WHALE_NODE_PRIMARY_LOG_READS_H_
#define WHALE_NODE_PRIMARY_LOG_READS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/ids.h"
#include "logstore/filtered_log.h"
#include "node/clients/client_port.h"
#include "node/primary/stale_bytes.h"
#include "node/roles/shard_parts.h"
#include "proto/wire.h"

namespace whale::node {

// A request for a part of the log, as a replica works on it.
struct LogRead {
  fabric::ConnectionId connection;
  uint64_t tag = 0;
  Lsn from;  // 0: the commit watermark
  wire::BufferGrant buffer{};
  uint64_t wait_ms = 0;
  std::string filter = {};        // empty: all records
  logstore::LogGap skipped = {};  // while it has waited
  uint32_t token_generation = 0;  // of the client
};

inline LogRead LogReadOf(const ClientRequest& request,
                         uint32_t token_generation) {
  return {.connection = request.connection,
          .tag = request.header.tag,
          .from = Lsn(request.header.argument),
          .buffer = request.buffer,
          .wait_ms = std::min(request.header.lifetime_ms, wire::kMaxLogWaitMs),
          .filter = std::string(request.key),
          .token_generation = token_generation};
}

class LogReads {
 public:
  explicit LogReads(const ShardParts& parts)
      : parts_(parts),
        filtered_(&parts.state->log),
        stale_(&parts.state->log) {}

  void Serve(LogRead read);
  // Answers the waiting reads that have records now, or whose time is over.
  void Turn() {
    if (!waiting_.empty()) ServeWaiting();
  }
  int64_t NextDeadlineNs() const;
  void OnConnectionLost(fabric::ConnectionId connection);
  // Tells those that wait to ask again.
  void Stop();

 private:
  struct Waiting {
    LogRead read;
    int64_t until_ns = 0;
  };

  // Returns true if nothing is committed that the reader should hear of.
  bool MayWait(LogRead* read);
  // Returns nullopt until the coordinator has sent the floor of that token.
  std::optional<Lsn> FloorFor(const LogRead& read) const;
  void ServeWaiting();
  void ServeNow(const LogRead& read);
  void Answer(const LogRead& read);
  // Returns false if the reader must get all records.
  bool AnswerFiltered(const LogRead& read, Lsn committed);
  // For a position among stale bytes. The reader finds no record there.
  void AnswerWithZeros(const LogRead& read, Lsn committed);

  const ShardParts parts_;
  logstore::FilteredLog filtered_;
  StaleBytes stale_;
  std::vector<Waiting> waiting_;  // bounded by the clients' credits
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_LOG_READS_H_
