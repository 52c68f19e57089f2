// The line of `whale status` and of the status page that says whether reads are
// confirmed, and why.
#ifndef WHALE_DAEMON_STATUS_READS_TEXT_H_
#define WHALE_DAEMON_STATUS_READS_TEXT_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "daemon/status/status_lookup.h"
#include "proto/control.pb.h"

namespace whale::daemon {

// Returns how reads are served, and why.
inline std::pair<const char*, const char*> ReadProofWords(
    proto::ReadProof proof) {
  switch (proof) {
    case proto::READS_CONFIRMED_BY_POLICY:
      return {"confirmed", "the policy is --reads confirmed"};
    case proto::READS_CONFIRMED_IN_VM:
      return {"confirmed", "the machine may be virtual"};
    case proto::READS_CONFIRMED_WITHOUT_PEER_LEASES:
      return {"confirmed", "the policy is --failover lease"};
    case proto::READS_LEASED_BY_POLICY:
      return {"leased", "the policy is --reads leased"};
    case proto::READS_LEASED_ON_PHYSICAL_HOST:
      return {"leased to other machines", "the host is physical"};
    case proto::READS_LEASED_ON_ONE_MACHINE:
      return {"leased", "all replicas and the coordinator share one machine"};
    case proto::READS_OF_ONLY_MEMBER:
      return {"not confirmed", "the shard has only one replica"};
    default:
      return {"possibly leased", "the server runs another release"};
  }
}

// Returns an empty string while no replica serves.
inline std::string ReadsText(const proto::ClusterStatus& status) {
  std::map<proto::ReadProof, std::set<uint32_t>> servers_by_proof;
  for (const proto::ShardEntry& shard : status.map().shards()) {
    for (const uint32_t server : shard.members()) {
      const proto::ShardReport* replica =
          ShardOf(ReportOf(status, server).report, shard.shard());
      if (replica == nullptr || replica->phase() != proto::SHARD_ACTIVE ||
          replica->epoch() != shard.epoch()) {
        continue;
      }
      // Servers of 0.21.0 report no proof, but they follow this policy too.
      servers_by_proof[shard.policy().confirms_reads() &&
                               shard.members_size() > 1
                           ? proto::READS_CONFIRMED_BY_POLICY
                           : replica->read_proof()]
          .insert(server);
    }
  }
  std::string line;
  for (const auto& [proof, servers] : servers_by_proof) {
    const auto [how, why] = ReadProofWords(proof);
    absl::StrAppend(&line, line.empty() ? "" : "; ", how);
    if (servers_by_proof.size() > 1) {
      absl::StrAppend(&line,
                      servers.size() > 1 ? " on servers " : " on server ",
                      absl::StrJoin(servers, ", "));
    }
    absl::StrAppend(&line, ", because ", why);
  }
  return line;
}

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_STATUS_READS_TEXT_H_
