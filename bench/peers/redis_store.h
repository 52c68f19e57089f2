// The workload's store on Redis: a write is SET followed by WAIT, so that it
// is answered when the primary and its replicas have it in memory.
//
// One operation at a time per connection: that is how Redis serves many
// operations in flight that must each be replicated, because WAIT blocks its
// connection. With `gather`, instead, all writes handed over between two polls
// go out on the first connection as one pipeline with a single WAIT. Each
// operation ends when its reply has come, a write with that of its WAIT, so the
// caller refills its window while others are in flight, as with Whale.
//
// Scans need `index`: a sorted set of all keys, as in YCSB's binding for Redis.
// A scan is ZRANGEBYLEX and then one MGET, where that binding sends a request
// for each record.
//
// Requests and answers are composed and checked by hand, without a client
// library: the driver shares the processors with Redis, so whatever it saves
// is Redis's. Answers are of known length, except those of scans. One send and
// one receive per operation (or gathered batch); with one connection no epoll
// either.
//
// Source: Redis protocol specification, RESP2.
// Thread-safety: none; one per thread.
#ifndef WHALE_BENCH_PEERS_REDIS_STORE_H_
#define WHALE_BENCH_PEERS_REDIS_STORE_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/ycsb/store.h"

namespace whale::bench::peers {

struct RedisOptions {
  std::string host = "127.0.0.1";  // an IPv4 address
  uint16_t port = 6379;
  std::string socket_path;     // a Unix socket, instead of `host` and `port`
  uint32_t connections = 1;    // no fewer than operations in flight, or gather
  bool gather = false;         // no scans then
  bool index = false;          // an insert also adds its key to a sorted set
  bool is_paced = false;       // the load has a rate; see Poll
  uint32_t wait_replicas = 2;  // 0: SET alone
  uint64_t value_bytes = 100;  // of every value read
  std::string index_key = "index";
};

class RedisStore final : public ycsb::Store {
 public:
  // Errors: kUnavailable (no Redis there), kInvalidArgument (a bad address).
  static absl::StatusOr<std::unique_ptr<ycsb::Store>> Open(
      const RedisOptions& options);
  ~RedisStore() override;
  RedisStore(const RedisStore&) = delete;
  RedisStore& operator=(const RedisStore&) = delete;

  void Read(std::string_view key, ReadDone done) override;
  void Write(std::string_view key, std::string_view value,
             WriteDone done) override;
  void Insert(std::string_view key, std::string_view value,
              WriteDone done) override;
  void Scan(std::string_view start, uint64_t count, ScanDone done) override;
  // Unless `is_paced` is set, it waits for at least one answer if any is due,
  // whatever `wait_ns` is. After an answer that is not the expected one, all
  // that is in flight fails, and all later operations.
  size_t Poll(int64_t wait_ns) override;

 private:
  // A command whose reply is due. Without a callback, it is a WAIT.
  struct Due {
    ReadDone read;
    WriteDone write;
    bool is_indexed = false;  // the answer of a ZADD follows
  };
  struct Connection {
    int fd = -1;
    std::string out;          // gathered, not yet sent
    bool out_writes = false;  // something in `out` asks for WAIT
    std::string in;           // answers as far as they have come
    std::deque<Due> due;
    std::vector<WriteDone> unreplicated;  // until the reply of the next WAIT
    ScanDone scan;                        // if set, nothing else is due
    std::vector<ycsb::Record> scanned;    // their keys, while MGET is due
  };

  explicit RedisStore(const RedisOptions& options);
  absl::Status Connect();
  Connection& Claim();
  void Submit(Connection* connection, bool write);
  void Send(Connection* connection);
  size_t WaitAtMost(int64_t wait_ns);
  size_t WaitForAny();
  size_t Receive(Connection* connection);
  size_t ContinueScan(Connection* connection);
  size_t TakeReplies(Connection* connection);
  size_t Finish(Connection* connection, Due due, std::string_view reply);
  void Release(Connection* connection);
  size_t Fail(const std::string& what);

  const RedisOptions options_;
  const std::string value_head_;   // "$100\r\n"
  const std::string wait_;         // the whole WAIT command
  const std::string wait_answer_;  // ":2\r\n"
  int epoll_ = -1;
  absl::Status broken_;
  std::vector<Connection> connections_;
  std::vector<uint32_t> idle_;
  size_t in_flight_ = 0;
  size_t open_waits_ = 0;        // WAITs that were sent, and have no reply yet
  int64_t silent_since_ns_ = 0;  // 0: the last WaitAtMost has got bytes
};

}  // namespace whale::bench::peers

#endif  // WHALE_BENCH_PEERS_REDIS_STORE_H_
