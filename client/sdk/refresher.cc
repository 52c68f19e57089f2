#include "client/sdk/refresher.h"

#include <algorithm>
#include <utility>

#include "client/base/new_epochs.h"
#include "common/check.h"
#include "common/prng.h"
#include "common/quiet_thread.h"

namespace whale::client {
namespace {

// The coordinator holds a request for so long, or until the map changes.
constexpr absl::Duration kMaxWatchWait = absl::Seconds(10);
constexpr absl::Duration kMinWatchWait = absl::Milliseconds(10);
// The map changes several times during a failover. With this pause after each
// reply, the coordinator sends a process only the first and the last of them.
constexpr absl::Duration kWatchPause = absl::Milliseconds(500);

}  // namespace

Refresher::Refresher(std::unique_ptr<Coordinators> coordinators,
                     const proto::ClusterMap& first_map)
    : coordinators_(std::move(coordinators)),
      cluster_uuid_(first_map.cluster_uuid()),
      first_map_version_(first_map.version()),
      last_map_(std::make_shared<const proto::ClusterMap>(first_map)) {}

Refresher::~Refresher() {
  {
    const std::lock_guard lock(mutex_);
    WHALE_CHECK(members_.empty());
    is_ending_ = true;
  }
  ending_.notify_one();
  coordinators_->Cancel();
  if (thread_.joinable()) thread_.join();
}

uint64_t Refresher::Join(const proto::TicketReply& ticket,
                         uint32_t cluster_version,
                         std::function<void()> on_news) {
  const std::lock_guard lock(mutex_);
  Member& member = members_[next_id_];
  member = {.on_news = std::move(on_news), .cluster_version = cluster_version};
  Remember(ticket, &member);
  // A process at its limit of threads still gets a client, which asks the
  // coordinator during its calls. The next client tries to start one again.
  if (!thread_.joinable()) {
    StartQuietThread([this] { Run(first_map_version_); }, &thread_)
        .IgnoreError();
  }
  return next_id_++;
}

void Refresher::Leave(uint64_t id) {
  const std::lock_guard lock(mutex_);
  members_.erase(id);
}

Refresher::News Refresher::TakeNews(uint64_t id) {
  const std::lock_guard lock(mutex_);
  Member& member = members_.at(id);
  member.news.ticket_age_ns = clock_.NowNs() - member.pass_at_ns;
  return std::exchange(member.news, {});
}

Refresher::Map Refresher::TakeMap(uint64_t id) {
  const std::lock_guard lock(mutex_);
  return std::exchange(members_.at(id).map, nullptr);
}

bool Refresher::BeginRenewal(uint64_t id) {
  const std::lock_guard lock(mutex_);
  Member& member = members_.at(id);
  if (member.news.ticket.has_value()) return false;
  member.awaits_ticket = true;
  return !std::exchange(member.is_renewing, true);
}

void Refresher::EndRenewal(uint64_t id, Ticket reply) {
  const std::lock_guard lock(mutex_);
  const auto found = members_.find(id);
  if (found == members_.end()) return;  // it was closed meanwhile
  Member& member = found->second;
  WHALE_CHECK(member.is_renewing);
  member.is_renewing = false;
  const bool is_awaited = std::exchange(member.awaits_ticket, false);
  if (!reply.ok() && !is_awaited) return;
  if (reply.ok()) Remember(*reply, &member);
  member.news.ticket = std::move(reply);
  member.on_news();
}

// The client's core reports a malformed ticket.
void Refresher::Remember(const proto::TicketReply& reply, Member* member) {
  member->pass = tickets::PassOf(reply).value_or(member->pass);
  member->pass_at_ns = clock_.NowNs();
  last_ticket_ = member->pass.ticket;
  renew_after_ns_ = static_cast<int64_t>(reply.renew_after_us()) * 1000;
}

// Begins with a pause, so that a program which ends soon sends no request.
void Refresher::Run(uint64_t map_version) {
  Prng random(static_cast<uint64_t>(clock_.NowNs()));
  absl::Status status;
  absl::Duration backoff = kWatchPause;
  int64_t asked_ns = 0;
  bool owes_probe = false;
  const auto next_pause = [&] {
    // A revoked token is refused at once, every time.
    if (absl::IsUnauthenticated(status)) return MapWait();
    if (status.ok()) return std::min(kWatchPause, MapWait());
    backoff = std::min(2 * backoff, MapWait());
    // All programs have lost the coordinator at the same moment. The time of
    // the failed request counts, since a revocation waits only for one MapWait.
    return std::max(std::min(kWatchPause, MapWait()),
                    backoff * (0.5 + 0.5 * random.NextDouble()) -
                        absl::Nanoseconds(clock_.NowNs() - asked_ns));
  };
  while (Pause(next_pause())) {
    // Tickets may have become due during an outage, and the coordinator replies
    // to version 0 at once.
    const bool has_failed = !status.ok();
    owes_probe |= has_failed;
    asked_ns = clock_.NowNs();
    absl::StatusOr<proto::ClusterMap> map =
        coordinators_->GetMap(has_failed ? 0 : map_version, MapWait());
    status = map.status();
    if (!map.ok()) continue;
    // A coordinator that is short of files replies at once, but ends each wait.
    if (!has_failed) backoff = kWatchPause;
    const bool is_quiet =
        std::exchange(map_version, map->version()) == map->version();
    // A coordinator that has lost its store has no active shard, or forms a new
    // cluster. Its map and its tickets are of no use with the clients' servers.
    if (map->cluster_uuid() != cluster_uuid_ ||
        std::ranges::none_of(map->shards(), &proto::ShardEntry::active)) {
      continue;
    }
    Publish(std::make_shared<const proto::ClusterMap>(*std::move(map)));
    // `whale admin rotate-key` ends tickets early, and the map does not show
    // it. So one ticket is renewed as a probe, unless the map has just changed
    // and the coordinator may be busy with a failover. After a back-off, the
    // probe is late already. If it has a new key, the tickets of all other
    // clients are due.
    status = Renew(DueClients(/*probes=*/is_quiet || owes_probe));
    owes_probe = false;
    if (status.ok()) status = Renew(DueClients(/*probes=*/false));
  }
}

bool Refresher::Pause(absl::Duration time) {
  std::unique_lock lock(mutex_);
  return !ending_.wait_for(lock, absl::ToChronoNanoseconds(time),
                           [this] { return is_ending_; });
}

// Tickets are renewed between two requests for the map, so a short --key-life
// needs a short wait.
absl::Duration Refresher::MapWait() {
  const std::lock_guard lock(mutex_);
  return std::clamp(absl::Nanoseconds(renew_after_ns_ / 4), kMinWatchWait,
                    kMaxWatchWait);
}

void Refresher::Publish(const Map& map) {
  const std::lock_guard lock(mutex_);
  const bool has_changed = HasNewEpoch(*map, *std::exchange(last_map_, map));
  for (auto& [id, member] : members_) {
    member.map = map;
    const bool is_raised = map->cluster_version() > member.cluster_version;
    if (is_raised) {
      member.cluster_version = map->cluster_version();
      member.news.raised_map = map;
    }
    if (has_changed) member.news.changed_map = map;
    if (is_raised || has_changed) member.on_news();
  }
}

std::vector<uint64_t> Refresher::DueClients(bool probes) {
  const std::lock_guard lock(mutex_);
  const int64_t now_ns = clock_.NowNs();
  const auto oldest = std::ranges::min_element(
      members_, {}, [](const auto& entry) { return entry.second.pass_at_ns; });
  std::vector<uint64_t> due;
  for (const auto& [id, member] : members_) {
    if ((probes && id == oldest->first) ||
        now_ns - member.pass_at_ns >= renew_after_ns_ ||
        member.pass.ticket.key != last_ticket_.key) {
      due.push_back(id);
    }
  }
  return due;
}

// Stops at the first error, since the others would meet the same one.
absl::Status Refresher::Renew(const std::vector<uint64_t>& ids) {
  for (const uint64_t id : ids) {
    std::unique_lock lock(mutex_);
    const auto found = members_.find(id);
    if (found == members_.end() ||
        std::exchange(found->second.is_renewing, true)) {
      continue;
    }
    const tickets::Pass pass = found->second.pass;
    lock.unlock();
    const Ticket reply = coordinators_->GetTicket(tickets::RenewalOf(pass));
    EndRenewal(id, reply);
    if (!reply.ok()) return reply.status();
  }
  return absl::OkStatus();
}

}  // namespace whale::client
