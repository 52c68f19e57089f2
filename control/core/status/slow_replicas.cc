#include "control/core/status/slow_replicas.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/unit_text.h"

namespace whale::control {
namespace {

using SlowPart = SlowReplica::Part;
using MemberReports = std::vector<const proto::ServerReport*>;  // primary first

constexpr uint64_t kNoticeFromUs = 5'000;
constexpr uint64_t kNoticeFactor = 4;
// A sync includes waits for the CPU, and a probe also waits behind syncs. So up
// to this multiple of those, a time is only their symptom.
constexpr uint64_t kSymptomFactor = 3;

struct Timing {
  bool is_slow() const {
    return time_us >= kNoticeFromUs && time_us / kNoticeFactor >= expected_us &&
           time_us / kSymptomFactor >= included_us;
  }

  uint64_t time_us = 0;
  uint64_t expected_us = UINT64_MAX;
  uint64_t included_us = 0;  // of the waits that have another cause
};

// Reports have 0 for a time that is not known.
uint64_t KnownOrMax(uint64_t us) { return us == 0 ? UINT64_MAX : us; }

bool IsAliveIn(const proto::ClusterMap& map, uint32_t id) {
  return std::ranges::any_of(map.servers(), [id](const auto& server) {
    return server.server_id() == id && server.alive();
  });
}

const proto::PeerEvidence& ProbesOf(const proto::ServerReport& by,
                                    uint32_t to) {
  for (const proto::PeerEvidence& peer : by.peer_evidence()) {
    if (peer.server_id() == to) return peer;
  }
  return proto::PeerEvidence::default_instance();
}

// The lower of both directions, since one may queue behind Whale's own data.
uint64_t RoundTripBetweenUs(const proto::ServerReport& a,
                            const proto::ServerReport& b) {
  return std::min(ProbesOf(a, b.server_id()).probe_us(),
                  ProbesOf(b, a.server_id()).probe_us());
}

Timing DiskTiming(const proto::ServerReport& own,
                  const MemberReports& members) {
  Timing timing{.time_us = own.disk_evidence().sync_us(),
                .included_us = own.turn_delay_us()};
  for (const proto::ServerReport* other : members) {
    const uint64_t us = other->disk_evidence().sync_us();
    // A disk that may lag is timed only while it is behind.
    const bool zero_is_no_wait =
        other->domain() != "disk" || other->survives() == "interval";
    timing.expected_us =
        std::min(timing.expected_us, zero_is_no_wait ? us : KnownOrMax(us));
  }
  return timing;
}

Timing CpuTiming(const proto::ServerReport& own, const MemberReports& members) {
  Timing timing{.time_us = own.turn_delay_us()};
  for (const proto::ServerReport* other : members) {
    timing.expected_us =
        std::min(timing.expected_us, KnownOrMax(other->turn_delay_us()));
  }
  return timing;
}

// Distance is no fault. So a path is compared with its own past, which either
// end may remember, and with other paths only within one zone.
Timing PathTiming(const proto::ServerReport& a, const proto::ServerReport& b,
                  const MemberReports& members) {
  Timing timing{.time_us = RoundTripBetweenUs(a, b),
                .expected_us = std::min(
                    KnownOrMax(ProbesOf(a, b.server_id()).usual_probe_us()),
                    KnownOrMax(ProbesOf(b, a.server_id()).usual_probe_us())),
                .included_us =
                    std::max({a.turn_delay_us(), a.disk_evidence().sync_us(),
                              b.turn_delay_us(), b.disk_evidence().sync_us()})};
  // Without --zone, it is the host's name, which says nothing of distance.
  if (a.zone().empty() || a.zone() == a.machine() || a.zone() != b.zone())
    return timing;
  for (const proto::ServerReport* third : members) {
    if (third->zone() != a.zone()) continue;
    timing.expected_us =
        std::min({timing.expected_us, KnownOrMax(RoundTripBetweenUs(a, *third)),
                  KnownOrMax(RoundTripBetweenUs(b, *third))});
  }
  return timing;
}

// Writes wait for the paths between the primary and its backups. One end
// of a slow path is at fault if the other end has a good path to a third.
Timing LinkTiming(const proto::ServerReport& own,
                  const MemberReports& members) {
  if (members.size() < 2) return {};
  const auto has_good_path = [&](const proto::ServerReport& from) {
    return std::ranges::any_of(members, [&](const proto::ServerReport* to) {
      const Timing path = PathTiming(from, *to, members);
      return path.time_us != 0 && !path.is_slow();
    });
  };
  const bool is_primary = &own == members[0];
  const proto::ServerReport& other_end = *members[is_primary ? 1 : 0];
  const Timing path = PathTiming(own, other_end, members);
  if (!path.is_slow()) return {};
  // If nothing tells the ends apart, the backup stands for the path.
  const bool is_faulty = is_primary
                             ? has_good_path(other_end) && !has_good_path(own)
                             : has_good_path(other_end) || members.size() == 2;
  return is_faulty ? path : Timing();
}

std::string SlowReplicaWarning(const SlowReplica& slow) {
  const std::string time = HumanTime(slow.time_us);
  const std::string expected = HumanTime(slow.expected_us);
  switch (slow.part) {
    case SlowPart::kDisk:
      return absl::StrCat("writes wait for the disk of server ", slow.server,
                          ": a sync takes ", time, ", but ",
                          slow.expected_us == 0 ? "no time" : expected,
                          " at another replica. Check or replace that disk");
    case SlowPart::kCpu:
      return absl::StrCat("writes wait for the CPU of server ", slow.server,
                          ": it runs ", time, " late, but another replica ",
                          expected, ". Check that host's load and CPU limits");
    case SlowPart::kLink:
      return absl::StrCat("writes wait for the link of server ", slow.server,
                          ": a round trip takes ", time, " instead of ",
                          expected,
                          ". Check whether that link is saturated or faulty");
  }
  return "";
}

}  // namespace

const char* SlowReplica::part_name() const {
  constexpr std::array kNames = {"disk", "cpu", "link"};
  return kNames[static_cast<size_t>(part)];
}

std::vector<SlowReplica> FindSlowReplicas(const proto::ClusterStatus& status) {
  std::map<uint32_t, const proto::ServerReport*> running;
  for (const proto::ServerReport& report : status.reports()) {
    if (IsAliveIn(status.map(), report.server_id()))
      running[report.server_id()] = &report;
  }
  std::map<std::pair<uint32_t, SlowPart>, SlowReplica> found;
  for (const proto::ShardEntry& shard : status.map().shards()) {
    if (!shard.active()) continue;
    MemberReports members;
    for (const uint32_t id : shard.members()) {
      if (running.contains(id)) members.push_back(running[id]);
    }
    for (const proto::ServerReport* own : members) {
      const auto judge = [&](SlowPart part, const Timing& timing) {
        if (!timing.is_slow()) return;
        const SlowReplica slow{.server = own->server_id(),
                               .part = part,
                               .time_us = timing.time_us,
                               .expected_us = timing.expected_us};
        const auto entry = found.try_emplace({slow.server, part}, slow).first;
        entry->second.shards.push_back(shard.shard());
      };
      judge(SlowPart::kDisk, DiskTiming(*own, members));
      judge(SlowPart::kCpu, CpuTiming(*own, members));
      judge(SlowPart::kLink, LinkTiming(*own, members));
    }
  }
  std::vector<SlowReplica> all;
  all.reserve(found.size());
  for (auto& [key, slow] : found) all.push_back(std::move(slow));
  return all;
}

void WarnOfSlowReplicas(proto::ClusterStatus* status) {
  for (const SlowReplica& slow : FindSlowReplicas(*status)) {
    const auto has_warning = [&slow](const proto::Suspicion& suspicion) {
      return suspicion.server_id() == slow.server &&
             suspicion.rejoin_in_us() == 0;
    };
    if (std::ranges::none_of(status->suspicions(), has_warning)) {
      status->add_warnings(SlowReplicaWarning(slow));
    }
  }
}

uint64_t RoundTripToUs(const proto::ClusterStatus& status, uint32_t server) {
  uint64_t min_us = UINT64_MAX;
  for (const proto::ServerReport& report : status.reports()) {
    const uint64_t us = KnownOrMax(ProbesOf(report, server).probe_us());
    if (us < min_us && IsAliveIn(status.map(), report.server_id())) min_us = us;
  }
  return min_us == UINT64_MAX ? 0 : min_us;
}

}  // namespace whale::control
