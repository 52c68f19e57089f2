#include "gateway/server/probes.h"

#include <string>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "client/sdk/internals.h"
#include "common/hash.h"
#include "proto/shard_counts.h"

namespace whale::gateway {
namespace {

// Keys of a round with many servers. They change each second, so all shards
// have their turn.
constexpr int64_t kProbedKeys = 16;
// Long enough for a probe that waits behind the requests of a busy gateway.
constexpr int64_t kProbeTimeoutNs = 5'000'000'000;

void SendProbes(client::Core& core, Readiness::Round round, int64_t now_ns,
                Readiness* readiness) {
  const proto::ClusterMap& map = core.map();
  const auto send = [&](const std::string& key, uint32_t server) {
    core.Submit({.key = key, .replica = server, .timeout_ns = kProbeTimeoutNs},
                [readiness, now_ns](const client::OperationResult& result) {
                  if (result.status.ok() || absl::IsNotFound(result.status)) {
                    readiness->OnAnswer(now_ns);
                  }
                });
  };
  absl::flat_hash_set<int> asked;
  for (int64_t i = 0; i < kProbedKeys; ++i) {
    // The name explains itself in `whale top`.
    const std::string key = absl::StrCat(
        "whale-gateway-probe:", now_ns / 1'000'000'000 * kProbedKeys + i);
    const int shard = PlacementOf(map).ShardOf(key, HashKey(key)).value();
    if (!asked.insert(shard).second) continue;
    send(key, /*server=*/0);
    if (round == Readiness::Round::kOneServer) return;
    // Backups serve reads while a failover waits for a silent primary's lease,
    // which may be longer than ten rounds.
    for (const uint32_t server : map.shards(shard).members()) send(key, server);
  }
}

}  // namespace

void CheckReadiness(Client* client, int64_t now_ns, Facts* facts) {
  Readiness& readiness = facts->readiness;
  const Readiness::Round round = client == nullptr
                                     ? Readiness::Round::kNone
                                     : readiness.BeginRound(now_ns);
  if (round != Readiness::Round::kNone) {
    SendProbes(ClientInternals::CoreOf(*client), round, now_ns, &readiness);
  }
  switch (readiness.Judge(now_ns)) {
    case Readiness::Change::kNone:
      break;
    case Readiness::Change::kLost:
      facts->log(Severity::kWarning, "not ready", std::string(kWhyCutOff));
      break;
    case Readiness::Change::kRegained:
      facts->log(Severity::kInfo, "ready", "clients may use this gateway");
      // Subscribers may have lost their gateway while this one named no master.
      facts->sentinel.Switch({});
      break;
  }
}

}  // namespace whale::gateway
