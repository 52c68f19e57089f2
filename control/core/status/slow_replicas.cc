#include "control/core/status/slow_replicas.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/unit_text.h"
#include "control/core/status/stoppable_servers.h"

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

// Compares the members of one shard, either by the medians of their times, or
// by the means, which also show a fault that hits few of the samples.
class MemberTimings {
 public:
  MemberTimings(const MemberReports& members, bool uses_means)
      : members_(members), uses_means_(uses_means) {}

  Timing Disk(const proto::ServerReport& own) const {
    if (MayBeChance(own, [](const proto::ServerReport& report) {
          return report.disk_evidence().minute_wait_us();
        })) {
      return {};
    }
    Timing timing{.time_us = SyncUs(own), .included_us = DelayUs(own)};
    for (const proto::ServerReport* other : members_) {
      const uint64_t us = SyncUs(*other);
      // A disk that may lag is timed only while it is behind.
      const bool zero_is_no_wait =
          other->domain() != "disk" || other->survives() == "interval";
      timing.expected_us =
          std::min(timing.expected_us, zero_is_no_wait ? us : KnownOrMax(us));
    }
    return timing;
  }

  Timing Cpu(const proto::ServerReport& own) const {
    if (MayBeChance(own, [](const proto::ServerReport& report) {
          return report.minute_turn_delay_us();
        })) {
      return {};
    }
    Timing timing{.time_us = DelayUs(own)};
    for (const proto::ServerReport* other : members_) {
      timing.expected_us =
          std::min(timing.expected_us, KnownOrMax(DelayUs(*other)));
    }
    return timing;
  }

  // Writes wait for the paths between the primary and its backups. One end
  // of a slow path is at fault if the other end has a good path to a third.
  Timing Link(const proto::ServerReport& own) const {
    if (members_.size() < 2) return {};
    const bool is_primary = &own == members_[0];
    const proto::ServerReport& other_end = *members_[is_primary ? 1 : 0];
    const Timing path = Path(own, other_end);
    if (!path.is_slow()) return {};
    // If nothing tells the ends apart, the backup stands for the path.
    const bool is_faulty =
        is_primary ? HasGoodPath(other_end, path) && !HasGoodPath(own, path)
                   : HasGoodPath(other_end, path) || members_.size() == 2;
    return is_faulty ? path : Timing();
  }

 private:
  // If all members stall now and then, each has the worst five seconds in turn.
  // So the last minute must agree: the member was much worse than all others,
  // or it was slow all that time beside the best one.
  bool MayBeChance(const proto::ServerReport& own,
                   uint64_t (*minute_us)(const proto::ServerReport&)) const {
    // A server that has not measured a minute yet reports 0.
    if (!uses_means_ || minute_us(own) == 0) return false;
    Timing beside_best{.time_us = minute_us(own)};
    uint64_t worst_us = 0;
    for (const proto::ServerReport* other : members_) {
      if (other == &own) continue;
      worst_us = std::max(worst_us, minute_us(*other));
      beside_best.expected_us =
          std::min(beside_best.expected_us, minute_us(*other));
    }
    return minute_us(own) / kNoticeFactor < worst_us && !beside_best.is_slow();
  }

  uint64_t DelayUs(const proto::ServerReport& report) const {
    return uses_means_ ? report.mean_turn_delay_us() : report.turn_delay_us();
  }
  uint64_t SyncUs(const proto::ServerReport& report) const {
    const proto::DiskEvidence& disk = report.disk_evidence();
    return uses_means_ ? disk.mean_wait_us() : disk.sync_us();
  }
  // The lower of both directions, since one may queue behind Whale's own data.
  uint64_t RoundTripUs(const proto::ServerReport& a,
                       const proto::ServerReport& b) const {
    const proto::PeerEvidence& there = ProbesOf(a, b.server_id());
    const proto::PeerEvidence& back = ProbesOf(b, a.server_id());
    return uses_means_ ? std::min(there.mean_probe_us(), back.mean_probe_us())
                       : std::min(there.probe_us(), back.probe_us());
  }

  // Distance is no fault. So a path is compared with its own past, which either
  // end may remember, and with other paths only within one zone.
  Timing Path(const proto::ServerReport& a,
              const proto::ServerReport& b) const {
    Timing timing{.time_us = RoundTripUs(a, b),
                  .expected_us = std::min(
                      KnownOrMax(ProbesOf(a, b.server_id()).usual_probe_us()),
                      KnownOrMax(ProbesOf(b, a.server_id()).usual_probe_us())),
                  .included_us =
                      std::max({DelayUs(a), SyncUs(a), DelayUs(b), SyncUs(b)})};
    // Without --zone, it is the host's name, which says nothing of distance.
    if (a.zone().empty() || a.zone() == a.machine() || a.zone() != b.zone())
      return timing;
    for (const proto::ServerReport* third : members_) {
      if (third->zone() != a.zone()) continue;
      timing.expected_us =
          std::min({timing.expected_us, KnownOrMax(RoundTripUs(a, *third)),
                    KnownOrMax(RoundTripUs(b, *third))});
    }
    return timing;
  }

  bool HasGoodPath(const proto::ServerReport& from, const Timing& slow) const {
    return std::ranges::any_of(members_, [&](const proto::ServerReport* to) {
      const Timing path = Path(from, *to);
      if (path.time_us == 0 || path.is_slow()) return false;
      if (!uses_means_) return true;
      // Of two paths that lose equally many packets, or are equally loaded, one
      // may stay below the threshold by chance. So a good path must be clearly
      // better than the slow one, in both directions.
      const uint64_t mean_us =
          std::max(ProbesOf(from, to->server_id()).mean_probe_us(),
                   ProbesOf(*to, from.server_id()).mean_probe_us());
      return mean_us - std::min(mean_us, path.expected_us) <=
             slow.time_us / kNoticeFactor;
    });
  }

  const MemberReports& members_;
  const bool uses_means_;
};

std::string SlowReplicaWarning(const SlowReplica& slow, bool may_stop) {
  const char* const disk_advice =
      may_stop ? ". Check or replace that disk"
               : ". Check that disk, but keep its server running, because a "
                 "shard cannot spare it now";
  const std::string time = HumanTime(slow.time_us);
  const std::string expected = HumanTime(slow.expected_us);
  const bool is_steady = !slow.is_intermittent;
  const char* const mean = is_steady ? "" : " on average";
  switch (slow.part) {
    case SlowPart::kDisk:
      if (!slow.delays_writes) {
        return absl::StrCat(
            "the disk of server ", slow.server,
            " is slow, but writes do not wait for it: it needs ", time, mean,
            " to store a write, and another replica ",
            slow.expected_us == 0 ? "no time" : expected, disk_advice);
      }
      return absl::StrCat(
          "writes wait for the disk of server ", slow.server,
          is_steady ? ": a sync takes " : ": its stalls cost a write ", time,
          mean, ", but ", slow.expected_us == 0 ? "no time" : expected,
          " at another replica", disk_advice);
    case SlowPart::kCpu:
      return absl::StrCat("writes wait for the CPU of server ", slow.server,
                          ": it runs ", time, " late", mean,
                          ", but another replica ", expected,
                          ". Check that host's load and CPU limits");
    case SlowPart::kLink:
      return absl::StrCat("writes wait for the link of server ", slow.server,
                          ": a round trip takes ", time, mean, " instead of ",
                          expected,
                          ". Check whether that link is saturated or ",
                          is_steady ? "faulty" : "loses packets");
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
    const MemberTimings medians(members, /*uses_means=*/false);
    const MemberTimings means(members, /*uses_means=*/true);
    const bool spares_slow_disks =
        std::ranges::count_if(members, [&](const proto::ServerReport* own) {
          return medians.Disk(*own).is_slow() || means.Disk(*own).is_slow();
        }) <= shard.spare_syncs();
    for (const proto::ServerReport* own : members) {
      const auto judge = [&](SlowPart part, const Timing& median,
                             const Timing& mean) {
        const Timing& timing = median.is_slow() ? median : mean;
        if (!timing.is_slow()) return;
        const SlowReplica slow{.server = own->server_id(),
                               .part = part,
                               .is_intermittent = !median.is_slow(),
                               .time_us = timing.time_us,
                               .expected_us = timing.expected_us};
        const auto entry = found.try_emplace({slow.server, part}, slow).first;
        entry->second.shards.push_back(shard.shard());
        entry->second.delays_writes |=
            part != SlowPart::kDisk || !spares_slow_disks;
      };
      judge(SlowPart::kDisk, medians.Disk(*own), means.Disk(*own));
      judge(SlowPart::kCpu, medians.Cpu(*own), means.Cpu(*own));
      judge(SlowPart::kLink, medians.Link(*own), means.Link(*own));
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
      status->add_warnings(SlowReplicaWarning(
          slow, StoppableServers(*status).contains(slow.server)));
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
