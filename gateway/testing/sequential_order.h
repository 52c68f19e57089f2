// Judges what clients of the gateway were told: is there one order of their
// commands in which the model gives the same replies and ends with the same
// keys?
//
// The order must keep what docs/redis.md promises:
//   - A command follows all commands whose reply came before it was sent.
//   - Commands of one client keep their order, unless a flag of the gateway
//     lets those of different groups pass each other.
//   - A command with OOM, TRYAGAIN or NOPERM has no effect.
//   - A command on one key with UNCERTAIN takes effect at any later time, or
//     never. The keys of other uncertain commands are not judged.
#ifndef WHALE_GATEWAY_TESTING_SEQUENTIAL_ORDER_H_
#define WHALE_GATEWAY_TESTING_SEQUENTIAL_ORDER_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "gateway/testing/redis_model.h"

namespace whale::gateway {

struct Observed {
  size_t client = 0;
  Words command;
  int database = 0;
  bool is_in_exec = false;
  // The groups whose order alone it keeps. Empty: it keeps that of all.
  std::set<std::string> groups;
  std::string reply;  // empty: the client has left, and the command has run
  int64_t sent_at = 0;
  int64_t replied_at = INT64_MAX;
};

bool IsWrite(const Words& command);
// Returns true if the reply says that the cluster has refused the command.
bool IsRefusal(const std::string& reply);

// `history` has at most 64 commands, those of each client in the order sent.
bool HasSequentialOrder(const std::vector<Observed>& history, int64_t now_ms,
                        const ModelKeys& before, const ModelKeys& after);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_TESTING_SEQUENTIAL_ORDER_H_
