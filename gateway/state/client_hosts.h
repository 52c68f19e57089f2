// What the clients of each IP have lately done at this gateway, for the choice
// of their master (peers.h).
//
// All of it fades, so connections repeat theirs once a second. A program that
// connects for each request thus counts in between.
//
// A claim is how a gateway tells its peers that it is serving an IP. Suppose
// that a gateway is the master of an IP, and a client from there has sent it a
// command on keys. The gateway then claims the IP for as long as that
// connection stays open, even if the client sends nothing more, and for up to 3
// s afterwards. So if a second program on that host connects to another
// gateway, the first program does not have to move.
//
// The master may have no claim, for example because the IP's clients have all
// connected to another gateway without asking a sentinel. Only then can that
// other gateway claim the IP. Unlike the master, it needs a client that keeps
// sending commands, and not merely an open connection.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_GATEWAY_STATE_CLIENT_HOSTS_H_
#define WHALE_GATEWAY_STATE_CLIENT_HOSTS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "gateway/state/peers.h"

namespace whale::gateway {

class ClientHosts {
 public:
  // Further ones get their master by the hash.
  static constexpr size_t kMaxHosts = 65'536;

  void Note(const std::string& ip, Presence presence, int64_t now_ns);
  // Returns true at most twice a second for each IP and `is_busy`, since the
  // master for Claim is too costly to choose for each connection.
  bool IsClaimDue(const std::string& ip, bool is_busy, int64_t now_ns);
  // For a connection that has used keys. Notes kUses, unless that would move
  // the IP's other programs. `is_busy`: it keeps sending commands.
  // `served_after_ns`: see Readiness.
  void Claim(const std::string& ip, const Master& master, bool is_busy,
             int64_t served_after_ns, int64_t now_ns);
  // The client has asked for its master. `unvisited_id`: as in Master.
  void OnAsked(const std::string& ip, uint64_t unvisited_id, int64_t now_ns);
  // Sets what the chooser knows of the client.
  void Describe(const std::string& ip, int64_t now_ns, Chooser* chooser) const;
  ClientDigests Digests(uint64_t own_id, int64_t now_ns) const;
  void DropFaded(int64_t now_ns);

 private:
  struct Host {
    Presence PresenceAt(int64_t now_ns) const;

    std::array<int64_t, 4> until_ns = {};     // by presence
    std::array<int64_t, 2> claim_at_ns = {};  // idle, busy
    // Questions in a row, after which it has not come to this gateway.
    uint64_t unvisited_id = 0;
    int64_t questions = 0;
    int64_t first_asked_ns = 0;
    int64_t last_asked_ns = 0;
  };

  mutable std::mutex mutex_;  // guards the rest
  absl::flat_hash_map<std::string, Host> hosts_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_CLIENT_HOSTS_H_
