// The server processes that the coordinator knows: the newest report of each,
// whether the process is there, and who may not join.
//
// Thread-safety: none; part of the core.
#ifndef WHALE_CONTROL_CORE_VIEW_REGISTRY_H_
#define WHALE_CONTROL_CORE_VIEW_REGISTRY_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "control/core/state/cause.h"
#include "control/core/state/options.h"
#include "control/core/view/server_state.h"
#include "control/core/view/stalls.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

class Registry {
 public:
  enum class Verdict {
    kAccepted,  // the report counts
    kIgnored,   // an old one, or of a process that has to wait
    kRival,     // another process holds the id: ask the holder if it lives
    kRefused,   // the process may not join: see `why`
  };
  struct Answer {
    Verdict verdict = Verdict::kIgnored;
    std::string why;
  };

  // `stored`: the cluster, or null if there is none yet. `others_may_come`: the
  // coordinator has just begun, and has not heard from all servers that are
  // there. `silence_ns`: how long a process may be silent before another may
  // take its place.
  Answer OnReport(const proto::ServerReport& report,
                  const ClusterOptions& wanted,
                  const proto::StoredState* stored, bool others_may_come,
                  int64_t silence_ns, int64_t now_ns);
  // The stream of this process is closed; one that waits for its id has it now.
  void OnGone(uint32_t server, uint64_t incarnation, int64_t now_ns);

  // The coordinator took no report in this time; see Stalls.
  void OnDelay(int64_t from_ns, int64_t to_ns) {
    stalls_.NoteDelay(from_ns, to_ns);
  }
  // For how long the coordinator has been able to take reports since then.
  int64_t ListenedNs(int64_t since_ns, int64_t now_ns) const {
    return now_ns - since_ns - stalls_.SinceNs(since_ns);
  }

  // Forgets servers that are not in the cluster any more.
  void Keep(const proto::StoredState& stored);

  // Null: never heard of.
  const ServerState* Find(uint32_t server) const;
  // The report of `server` about `shard`; null: none.
  const proto::ShardReport* FindShard(uint32_t server, uint32_t shard) const;

  // Why a server does not count as present, or kNone: its stream is closed, it
  // is silent, it hangs, or it is shutting down.
  Cause Absence(uint32_t server, int64_t silence_ns, int64_t now_ns) const;
  std::string WhyAway(uint32_t server, int64_t silence_ns,
                      int64_t now_ns) const {
    return TextOf(Absence(server, silence_ns, now_ns), server);
  }
  bool Present(uint32_t server, int64_t silence_ns, int64_t now_ns) const {
    return Absence(server, silence_ns, now_ns) == Cause::kNone;
  }

  const std::map<uint32_t, ServerState>& servers() const { return servers_; }

 private:
  void Accept(ServerState& state, const proto::ServerReport& report,
              int64_t now_ns);
  Answer OnRival(ServerState& state, const proto::ServerReport& report,
                 int64_t now_ns);

  std::map<uint32_t, ServerState> servers_;
  Stalls stalls_;
  // Processes that lost against a rival; they are told so again if they ask.
  std::map<std::pair<uint32_t, uint64_t>, std::string> rejected_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_REGISTRY_H_
