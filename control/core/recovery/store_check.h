// Compares the state that a coordinator has loaded with what the servers know
// (protocol, section 8, "An old or lost store").
//
// A store whose epochs are behind the pools directs nobody until an operator
// recovers it. An old copy with the right epochs is used, with a warning.
//
// Thread-safety: none; part of the core.
#ifndef WHALE_CONTROL_CORE_RECOVERY_STORE_CHECK_H_
#define WHALE_CONTROL_CORE_RECOVERY_STORE_CHECK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "control/core/view/registry.h"
#include "proto/control.pb.h"

namespace whale::control {

class StoreCheck {
 public:
  // `loaded` is what this leader begins with; it may be empty. The servers in
  // `registry` have been taken into account for it.
  StoreCheck(const proto::StoredState& loaded, const Registry& registry);

  // For each report of a server of this cluster, before it is judged.
  void CompareEpochs(const proto::ServerReport& report,
                     const proto::StoredState& wanted, int64_t now_ns);
  // Cause and cure if the store is behind the pools.
  const std::optional<std::string>& why_behind() const { return why_behind_; }
  int64_t behind_since_ns() const { return behind_since_ns_; }

  // Returns true for a server's first report, which knows only of earlier
  // leaders. Notes if the server remembers a newer store.
  bool TakeFirstReport(const proto::ServerReport& report);
  // A server with a pool of another cluster was turned away.
  void NoteStranger(const proto::ServerReport& report, std::string why,
                    int64_t now_ns);
  // Returns the strangers. This cluster may have replaced theirs by mistake,
  // whatever its age or its data: their hosts may have been off for days. Only
  // the status depends on it, so that a stray server stops nothing.
  std::set<uint32_t> Displaced(const Registry& registry, int64_t now_ns) const;

  // Not empty: the store is an old copy that could be used.
  const std::string& old_copy() const { return old_copy_; }
  void AddWarnings(const Registry& registry, int64_t now_ns,
                   proto::ClusterStatus* status) const;

 private:
  struct Stranger {
    int64_t heard_ns = 0;
    std::string why;
    bool has_exited = false;  // because it was refused
  };

  bool IsShown(uint32_t id, const Registry& registry, int64_t now_ns) const;
  bool RemembersNewer(const proto::ServerReport& report) const;

  std::pair<uint64_t, uint64_t> loaded_;  // term and revision
  std::set<uint32_t> heard_;
  std::optional<std::string> why_behind_;
  int64_t behind_since_ns_ = 0;
  std::string old_copy_;
  std::map<uint32_t, Stranger> strangers_;
};

// Cause and cure if the store is empty although a server that is there belongs
// to a cluster.
std::optional<std::string> WhyStoreIsLost(const Registry& registry,
                                          int64_t silence_ns, int64_t now_ns);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_STORE_CHECK_H_
