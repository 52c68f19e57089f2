#include "gateway/server/monitor.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "absl/random/random.h"
#include "absl/time/clock.h"
#include "client/sdk/sdk_connect.h"
#include "control/rpc/cluster_client.h"

namespace whale::gateway {
namespace {

constexpr std::chrono::milliseconds kMonitorInterval{1000};
constexpr absl::Duration kMonitorTimeout = absl::Seconds(2);
constexpr absl::Duration kReportTimeout = absl::Milliseconds(500);
// The oldest token after the gateway's own makes way. Its next AUTH asks again.
constexpr size_t kMaxWatchedTokens = 64;
constexpr size_t kMaxReportedRefusals = 8;
// A gateway that has missed two reports counts as lost. A mistake only moves
// some clients to another gateway.
constexpr uint64_t kMaxReportAgeUs = 3'000'000;
// The status of a large cluster is costly, and many gateways ask for it.
constexpr int kStatusTimesPerCount = 30;

std::string MachineName() {
  std::array<char, 256> name{};
  gethostname(name.data(), name.size() - 1);
  return name.data();
}

void AddRefusals(const ErrorCounts& errors, proto::GatewayReport* report) {
  std::vector<const ErrorCounts::value_type*> sorted;
  for (const auto& error : errors) {
    sorted.push_back(&error);
    report->set_refused_commands(report->refused_commands() + error.second);
  }
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](auto* a, auto* b) { return a->second > b->second; });
  // One refused renewal matters more than a million NOSCRIPTs.
  std::stable_partition(sorted.begin(), sorted.end(), [](const auto* error) {
    return error->first.first.starts_with("eval") &&
           error->first.second == "CROSSSLOT";
  });
  sorted.resize(std::min(sorted.size(), kMaxReportedRefusals));
  for (const auto* error : sorted) {
    proto::GatewayRefusal* const refusal = report->add_refusals();
    refusal->set_command(error->first.first);
    refusal->set_error(error->first.second);
    refusal->set_count(error->second);
  }
}

// By these, the coordinator finds the gateway in its own list of the peers.
void AddOwnNames(const Facts& facts, proto::GatewayReport* report) {
  const PeerView view = facts.sentinel.view();
  for (const Peer& peer : view.peers) {
    if (peer.report.id != facts.sentinel.id) continue;
    report->add_names(peer.listed.Text());
  }
  const HostPort advertised =
      WithAdvertised({"", facts.port}, facts.sentinel.options.advertised);
  if (!advertised.host.empty()) report->add_names(advertised.Text());
}

// A store that was rebuilt may repeat versions of maps, but not epochs.
bool Follows(const proto::ClusterMap& map, const proto::ClusterMap& known) {
  if (map.cluster_uuid() != known.cluster_uuid() ||
      map.shards_size() < known.shards_size())
    return false;
  bool follows = map.version() >= known.version();
  for (int i = 0; i < known.shards_size(); ++i) {
    follows |= map.shards(i).epoch() > known.shards(i).epoch();
  }
  return follows;
}

}  // namespace

// Calls the coordinator with one token.
struct Monitor::Caller {
  Caller(const Monitor& monitor, const std::string& token)
      : token(token),
        coordinator(monitor.cluster_.coordinators,
                    monitor.SecurityWith(token)) {}

  const std::string token;
  control::ClusterClient coordinator;
  std::atomic<bool> is_refused = false;
};

Monitor::Monitor(ClientOptions cluster,
                 std::shared_ptr<control::TokenSource> token_source,
                 std::string address, Facts* facts)
    : cluster_(std::move(cluster)),
      token_source_(std::move(token_source)),
      address_(std::move(address)),
      facts_(facts),
      id_(absl::Uniform<uint64_t>(absl::BitGen())),
      thread_([this] { Run(); }) {}

void Monitor::Leave() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
    for (const auto& caller : callers_) caller->coordinator.Cancel();
  }
  changed_.notify_one();
  thread_.join();
  if (!report_token_) return;
  Caller caller(*this, *report_token_);
  Report(&caller, /*is_leaving=*/true);
}

control::ClientSecurity Monitor::SecurityWith(const std::string& token) const {
  control::ClientSecurity security = client::SecurityOf(cluster_);
  if (token.empty()) {
    security.token_source = token_source_;
  } else {
    security.token = token;
  }
  return security;
}

void Monitor::Watch(const std::string& token) {
  {
    const std::lock_guard lock(mutex_);
    for (const auto& caller : callers_) {
      if (caller->token != token) continue;
      caller->is_refused = false;
      return;
    }
    if (callers_.size() == kMaxWatchedTokens) {
      callers_.erase(callers_.begin() + 1);
    }
    callers_.push_back(std::make_shared<Caller>(*this, token));
    is_due_ = true;
  }
  changed_.notify_one();
}

bool Monitor::IsValid(const std::string& token) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(callers_, [&token](const auto& caller) {
    return caller->token == token && !caller->is_refused;
  });
}

void Monitor::Run() {
  std::unique_lock lock(mutex_);
  while (!is_stopping_) {
    is_due_ = false;
    const std::vector<std::shared_ptr<Caller>> callers = callers_;
    lock.unlock();
    bool has_reported = false;
    bool is_reachable = true;
    for (const auto& caller : callers) {
      is_reachable = CheckToken(caller.get());
      if (!is_reachable) break;
      if (caller->is_refused || std::exchange(has_reported, true)) continue;
      report_token_ = caller->token;
      RenewIdAfterOutage(caller.get());
      Report(caller.get(), /*is_leaving=*/false);
      ReadStatusIfNeeded(caller.get());
    }
    lock.lock();
    changed_.wait_for(lock,
                      is_reachable ? kMonitorInterval : kMonitorInterval / 10,
                      [this] { return is_due_ || is_stopping_; });
  }
}

bool Monitor::CheckToken(Caller* caller) {
  const absl::StatusOr<proto::ClusterMap> map = caller->coordinator.GetMap(
      /*known_version=*/0, absl::ZeroDuration(), kMonitorTimeout);
  const bool is_refused = absl::IsUnauthenticated(map.status()) ||
                          absl::IsPermissionDenied(map.status());
  if (!map.ok() && !is_refused) return false;
  caller->is_refused = is_refused;
  if (is_refused) return true;
  if (known_.cluster_uuid().empty() || Follows(*map, known_)) known_ = *map;
  facts_->eviction.evicts =
      std::any_of(known_.shards().begin(), known_.shards().end(),
                  [](const auto& shard) { return shard.policy().evicts(); });
  // A coordinator that has lost its store has no active shard, and the servers
  // still serve this gateway.
  if (!Follows(*map, known_) &&
      std::any_of(map->shards().begin(), map->shards().end(),
                  [](const auto& shard) { return shard.active(); })) {
    is_cluster_replaced_ = true;
  }
  return true;
}

// A gateway that reaches the coordinator but no server must look lost to the
// others, and yet stay in the status.
void Monitor::RenewIdAfterOutage(Caller* caller) {
  const uint64_t outages = facts_->readiness.outages();
  if (std::exchange(outages_, outages) == outages) return;
  Report(caller, /*is_leaving=*/true);
  id_ = absl::Uniform<uint64_t>(absl::BitGen());
  others_.clear();
}

void Monitor::ReadStatusIfNeeded(Caller* caller) {
  const auto begin = std::chrono::steady_clock::now();
  // Peers tell whether a client's own master is lost. ioredis drops its
  // connection at any event, also if the master stays.
  const bool has_subscriber = facts_->sentinel.has_had_subscriber &&
                              facts_->sentinel.options.peers.empty();
  const bool counts = facts_->eviction.evicts && begin >= count_evictions_at_;
  if (!has_subscriber && !counts) return;
  const auto status = caller->coordinator.GetStatus(kMonitorTimeout);
  count_evictions_at_ =
      begin + (std::chrono::steady_clock::now() - begin) * kStatusTimesPerCount;
  if (!status.ok()) return;
  for (const proto::ServerReport& report : status->reports()) {
    facts_->eviction.OnServerCount(report.server_id(), report.incarnation(),
                                   report.evicted_keys());
  }
  if (has_subscriber) LookForLostGateways(*status);
}

void Monitor::LookForLostGateways(const proto::ClusterStatus& status) {
  std::map<uint64_t, std::string> live;
  for (const proto::GatewayStatus& gateway : status.gateways()) {
    if (gateway.report().id() != id_ &&
        gateway.report_age_us() < kMaxReportAgeUs) {
      live[gateway.report().id()] = gateway.report().address();
    }
  }
  for (const auto& [id, address] : others_) {
    if (live.contains(id)) continue;
    facts_->sentinel.Switch(ParseHostPort(address).value_or(HostPort()));
  }
  others_ = std::move(live);
}

void Monitor::Report(Caller* caller, bool is_leaving) {
  proto::GatewayReport report;
  report.set_id(id_);
  report.set_host(MachineName());
  report.set_address(address_);
  report.set_release(facts_->version);
  report.set_uptime_us(absl::ToInt64Microseconds(
      std::max(absl::Now() - facts_->started, absl::ZeroDuration())));
  report.set_clients(facts_->clients);
  report.set_max_clients(facts_->max_clients);
  report.set_refused_connections(facts_->refused_connections);
  report.set_commands(facts_->commands);
  report.set_leaving(is_leaving);
  report.set_is_ready(facts_->readiness.WhyNotReady().empty());
  AddOwnNames(*facts_, &report);
  AddRefusals(facts_->Errors(), &report);
  // If the report is lost, the next one replaces it.
  caller->coordinator.ReportGateway(report, kReportTimeout).IgnoreError();
}

}  // namespace whale::gateway
