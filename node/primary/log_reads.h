// Lets clients read the shard's log at the primary (node/README.md,
// section 18): what is committed, as far back as the run goes and the
// client's token permits. Conditions are those for reads of keys.
//
// The server looks at the records only for reads with a filter or without
// values, and for clients that do not know typed values.
//
// Thread-safety: none. Lives as long as the primary role.
#ifndef WHALE_NODE_PRIMARY_LOG_READS_H_
#define WHALE_NODE_PRIMARY_LOG_READS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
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
  bool keys_only = false;
  bool headers_only = false;
};

inline LogRead LogReadOf(const ClientRequest& request,
                         uint32_t token_generation) {
  const bool keys_only = (request.header.flags & wire::kKeysOnly) != 0;
  // One prefix of length 0 matches all keys.
  const std::string_view filter = keys_only && request.key.empty()
                                      ? std::string_view("\0", 1)
                                      : request.key;
  return {.connection = request.connection,
          .tag = request.header.tag,
          .from = Lsn(request.header.argument),
          .buffer = request.buffer,
          .wait_ms = std::min(request.header.lifetime_ms, wire::kMaxLogWaitMs),
          .filter = std::string(filter),
          .token_generation = token_generation,
          .keys_only = keys_only,
          .headers_only = (request.header.flags & wire::kHeadersOnly) != 0};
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
  // For a reader that must get no values, even if no memory is free for a copy.
  void AnswerOrRefuse(const LogRead& read, std::string_view bytes,
                      Lsn committed);

  const ShardParts parts_;
  logstore::FilteredLog filtered_;
  StaleBytes stale_;
  std::vector<Waiting> waiting_;  // bounded by the clients' credits
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_LOG_READS_H_
