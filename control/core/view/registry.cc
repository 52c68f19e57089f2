#include "control/core/view/registry.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "control/core/view/refusals.h"
#include "control/core/view/volume_rules.h"

namespace whale::control {
namespace {

// Rejected processes that are remembered; more are judged again.
constexpr size_t kMaxRejected = 64;

}  // namespace

Registry::Answer Registry::OnReport(const proto::ServerReport& report,
                                    const ClusterOptions& wanted,
                                    const proto::StoredState* stored,
                                    bool others_may_come, int64_t silence_ns,
                                    int64_t now_ns) {
  std::string why = WhyRefused(report, wanted, stored);
  if (why.empty()) why = WhyNotWithVolumes(report, servers_);
  for (const auto& [id, other] : servers_) {
    if (!why.empty()) break;
    if (id == report.server_id() || !Present(id, silence_ns, now_ns)) continue;
    why = WhyNotWith(report, other.report);
  }
  if (!why.empty()) return {Verdict::kRefused, why};
  // The first server to report must not keep out the others, which use the
  // cluster's fabric.
  if (others_may_come && stored != nullptr &&
      UsesOtherFabric(report, *stored)) {
    return {Verdict::kIgnored, ""};
  }
  const auto rejected =
      rejected_.find({report.server_id(), report.incarnation()});
  if (rejected != rejected_.end()) return {Verdict::kRefused, rejected->second};

  ServerState& state = servers_[report.server_id()];
  if (state.incarnation() == report.incarnation()) {
    const bool newer = report.sequence() > state.report.sequence();
    // A stream that was opened again says the same once more: it is there.
    if (!newer && state.attached) return {Verdict::kIgnored, ""};
    if (!Present(state.id(), silence_ns, now_ns)) state.returned_ns = now_ns;
    if (newer) {
      Accept(state, report, now_ns);
    } else {
      state.attached = true;
    }
    return {Verdict::kAccepted, ""};
  }
  const bool holder_lives =
      state.attached && ListenedNs(state.heard_ns, now_ns) <= silence_ns;
  if (holder_lives) return OnRival(state, report, now_ns);
  state = ServerState();
  Accept(state, report, now_ns);
  return {Verdict::kAccepted, ""};
}

Registry::Answer Registry::OnRival(ServerState& state,
                                   const proto::ServerReport& report,
                                   int64_t now_ns) {
  state.rival = report.incarnation();
  state.rival_report = report;
  // Either the holder has just died and its stream is not closed yet, or two
  // processes run with one id. Any number of a dead holder's reports may still
  // arrive, but none of them can name its successor.
  if (state.report.rival() != state.rival) return {Verdict::kRival, ""};
  std::string why = absl::StrCat(
      "another process with server id ", state.id(), " is attached (fabric ",
      state.report.fabric_address(), ", http ", state.report.http_address(),
      "): give each server its own id, or stop the other process");
  if (rejected_.size() >= kMaxRejected) rejected_.clear();
  rejected_[{report.server_id(), report.incarnation()}] = why;
  state.refused.set_server_id(state.id());
  state.refused.set_machine(report.machine());
  state.refused.set_fabric_address(report.fabric_address());
  state.refused_ns = now_ns;
  state.rival = 0;
  return {Verdict::kRefused, why};
}

void Registry::Accept(ServerState& state, const proto::ServerReport& report,
                      int64_t now_ns) {
  const bool first = state.incarnation() == 0;
  if (first) state.returned_ns = now_ns;
  if (first || report.data_progress() != state.progress) {
    state.progress = report.data_progress();
    state.progress_ns = now_ns;
  }
  if (!state.report.stopping()) state.stopping_since_ns = now_ns;
  state.report = report;
  state.attached = true;
  state.heard_ns = now_ns;
}

void Registry::OnGone(uint32_t server, uint64_t incarnation, int64_t now_ns) {
  const auto it = servers_.find(server);
  if (it == servers_.end()) return;
  ServerState& state = it->second;
  if (state.rival == incarnation) state.rival = 0;
  if (state.incarnation() != incarnation || !state.attached) return;
  if (state.rival != 0) {
    const proto::ServerReport successor = state.rival_report;
    state = ServerState();
    Accept(state, successor, now_ns);
    return;
  }
  state.attached = false;
  state.away_since_ns = now_ns;
}

void Registry::Keep(const proto::StoredState& stored) {
  std::erase_if(servers_, [&](const auto& entry) {
    return std::none_of(stored.servers().begin(), stored.servers().end(),
                        [&](const proto::StoredServer& server) {
                          return server.server_id() == entry.first;
                        });
  });
}

const ServerState* Registry::Find(uint32_t server) const {
  const auto it = servers_.find(server);
  return it == servers_.end() ? nullptr : &it->second;
}

const proto::ShardReport* Registry::FindShard(uint32_t server,
                                              uint32_t shard) const {
  const ServerState* state = Find(server);
  if (state == nullptr) return nullptr;
  const auto& shards = state->report.shards();
  // Usually a report names all shards, by number.
  const int at = static_cast<int>(shard);
  if (at < shards.size() && shards[at].shard() == shard) return &shards[at];
  const auto it =
      std::find_if(shards.begin(), shards.end(),
                   [&](const auto& s) { return s.shard() == shard; });
  return it == shards.end() ? nullptr : &*it;
}

Cause Registry::Absence(uint32_t server, int64_t silence_ns,
                        int64_t now_ns) const {
  const ServerState* state = Find(server);
  if (state == nullptr) return Cause::kUnregistered;
  if (!state->attached) return Cause::kAway;
  if (state->report.leaving()) return Cause::kLeaving;
  if (ListenedNs(state->heard_ns, now_ns) > silence_ns) return Cause::kSilent;
  const bool counts_turns = state->progress != 0;
  return counts_turns && ListenedNs(state->progress_ns, now_ns) > silence_ns
             ? Cause::kThreadsStalled
             : Cause::kNone;
}

}  // namespace whale::control
