// Random pipelines for the property test, with what their replies must be.
//
// Commands on several groups are not atomic. So each of them names at most one
// key that other clients use, unless all keys are one group. With key tags, the
// keys of each command have one of two tags. Commands on all keys come only
// from a client that is alone. Then every command must look atomic.
#ifndef WHALE_GATEWAY_TESTING_RANDOM_PIPELINES_H_
#define WHALE_GATEWAY_TESTING_RANDOM_PIPELINES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "common/prng.h"
#include "gateway/testing/redis_model.h"

namespace whale::gateway {

// All keys begin with this, and nothing else does.
inline constexpr char kTestKeyPrefix[] = "k:";

// By the names under which the gateway must know them.
inline constexpr std::pair<const char*, const char*> kTestScripts[] = {
    {"release",
     "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', "
     "KEYS[1]) else return 0 end"},
    {"peek", "return redis.call('get', KEYS[1])"},
    {"renew",
     "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end "
     "return redis.call('pexpire', KEYS[1], ARGV[2])"},
    {"extend",
     "local ttl = redis.call('pttl', KEYS[1]) "
     "if ttl < 0 or redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end "
     "return redis.call('pexpire', KEYS[1], ttl + ARGV[2])"},
    // Lua's numbers are doubles, so these two return the sum as text.
    {"add",
     "return redis.call('exists', KEYS[1]) == 1 and "
     "redis.call('incrby', KEYS[1], ARGV[1]) and redis.call('get', KEYS[1])"},
    // Of two strings, declared or not.
    {"swap",
     "local a, b = KEYS[1] or ARGV[1], KEYS[2] or ARGV[#ARGV] "
     "local values = redis.call('mget', a, b) "
     "if not (values[1] and values[2]) then return 0 end "
     "redis.call('mset', a, values[2], b, values[1]) return 1"},
    {"count", "redis.call('incr', ARGV[1]) return redis.call('get', ARGV[1])"}};

// One reply, or one element of the reply to EXEC.
struct DueReply {
  size_t unit = 0;
  Words command;      // a data command that runs; else empty
  std::string fixed;  // the reply otherwise; "*N" is the beginning of an array
  int database = 0;
  bool is_in_exec = false;  // that is not atomic
  bool is_lone = false;     // the only command of its EXEC, on one group
  // An atomic EXEC after WATCH and GET. Its command begins with that GET, which
  // must return what it has returned before MULTI.
  bool is_watched = false;
};

struct Pipeline {
  // A unit is one command or one transaction. It runs completely or not at all.
  std::vector<std::vector<Words>> units;
  std::vector<DueReply> replies;
};

class RandomPipelines {
 public:
  struct Options {
    size_t client = 0;
    bool is_alone = false;
    bool store_fails = false;  // INFO would hide the failures
    bool is_one_group = false;
    bool has_key_tags = false;
    bool mostly_writes_across_groups = false;
  };

  RandomPipelines(Prng* random, int64_t now_ms)
      : random_(random), now_ms_(now_ms) {}

  // For a new connection.
  Pipeline Make(const Options& options);

 private:
  void AddCommand(const Words& words);
  void AddReads();
  // `key`: the only one; empty: any.
  void AddTransaction(const std::string& key, bool is_watched);
  void AddWatchedTransaction();
  void AddConnectionCommand();
  void Send(const Words& words, const std::string& fixed_reply);
  void ChooseTag();
  Words DataCommand();
  Words CommandOf(const char* form);
  Words QueuedCommand(const std::string& key);
  std::string Fill(const std::string& placeholder);
  std::string OneOf(const std::vector<std::string>& choices);

  Prng* const random_;
  const int64_t now_ms_;
  uint64_t ttls_ = 0;  // made so far
  Options options_;
  Pipeline pipeline_;
  bool is_select_refused_ = false;
  int database_ = 0;
  std::string tag_;  // of the keys that Fill makes
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_TESTING_RANDOM_PIPELINES_H_
