// The refused servers that the status shows: those of another cluster, and
// hosts of this one with another number of workers.
//
// This cluster may have replaced the other by mistake, whatever its age: the
// other's hosts may have been off for days. Only the status depends on this
// class, so a stray server stops nothing.
//
// Thread-safety: none; part of the core. Durability: none.
#ifndef WHALE_CONTROL_CORE_RECOVERY_STRAYS_H_
#define WHALE_CONTROL_CORE_RECOVERY_STRAYS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "control/core/view/registry.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

class Strays {
 public:
  // `registry` outlives it.
  explicit Strays(const Registry* registry) : registry_(registry) {}

  void OnRefused(const proto::ServerReport& report, const std::string& why,
                 const proto::StoredState& state, int64_t now_ns);
  // The cluster was formed or recovered, and may now be theirs.
  void Clear() { strays_.clear(); }
  // Hides the present servers of other clusters, even if they call again with
  // the same pools. Returns the reply for the operator.
  std::string Dismiss(int64_t now_ns);

  // Returns those that suggest that this cluster is the wrong one.
  std::set<uint32_t> Displaced(int64_t now_ns) const;
  // REQUIRES: the status has its map.
  void AddWarnings(const proto::StoredState& state, int64_t now_ns,
                   proto::ClusterStatus* status) const;

 private:
  struct Stray {
    std::string pool_uuid;
    std::string machine;
    std::string why;
    int64_t first_ns = 0;
    int64_t heard_ns = 0;
    bool has_exited = false;  // because it was refused
    bool is_dismissed = false;
  };
  struct MisfitHost {
    uint32_t workers = 0;
    int64_t heard_ns = 0;
  };

  bool IsShown(uint32_t id, int64_t now_ns) const;
  std::string NamesOfShown(int64_t now_ns) const;
  bool IsClusterEmpty(int64_t since_ns) const;
  void WarnOfWorkers(const proto::StoredState& state,
                     proto::ClusterStatus* status) const;

  const Registry* const registry_;
  std::map<uint32_t, Stray> strays_;
  std::map<uint32_t, MisfitHost> misfit_hosts_;  // by --id
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_STRAYS_H_
