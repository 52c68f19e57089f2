#include "sim/stop_faults.h"

#include "absl/strings/str_cat.h"
#include "common/rare_branch.h"

namespace whale::sim {

void StopFaults::Plan() {
  cluster_->world().After(Below(kSecond), [this] {
    if (stopped_) return;
    const size_t index = random_.Below(cluster_->server_count());
    if (random_.Chance(0.4) && workload_->client_count() > 0) {
      KeepInTheDark(index);
    }
    StopServer(index);
    if (random_.Chance(0.25)) {
      for (size_t i = 0; i < cluster_->server_count(); ++i) {
        if (random_.Chance(0.6)) StopServer(i);
      }
    }
    Plan();
  });
}

bool StopFaults::AreOver() const {
  for (size_t i = 0; started_ && i < cluster_->server_count(); ++i) {
    const ServerNode& server = cluster_->server(i);
    if (!server.running() || server.is_stopping()) return false;
  }
  return true;
}

void StopFaults::StopServer(size_t index) {
  RareBranch<"fault: orderly-stop">();
  cluster_->world().Trace(
      absl::StrCat("fault: orderly-stop of server ", index + 1));
  cluster_->StopServer(index, [this, index] {
    cluster_->world().After(Below(400 * kMillisecond),
                            [this, index] { cluster_->StartServer(index); });
  });
}

// The server's directives are late, and a client keeps its map. So the client
// still reads there, for as long as the server has a lease.
void StopFaults::KeepInTheDark(size_t index) {
  const uint32_t node = cluster_->server(index).node();
  const uint32_t client = workload_->client(0).node();
  const auto lease_ns = static_cast<int64_t>(cluster_->setup().lease_us * 1000);
  World& world = cluster_->world();
  world.After(Below(150 * kMillisecond), [=, this] {
    if (stopped_) return;
    cluster_->DelayDirectives(node, lease_ns);
    cluster_->network().CutLink(client, kCoordinatorNode);
    cluster_->world().After(lease_ns, [=, this] {
      cluster_->DelayDirectives(node, 0);
      cluster_->network().HealLink(client, kCoordinatorNode);
    });
  });
}

}  // namespace whale::sim
