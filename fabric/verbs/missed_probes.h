// Counts the handshakes of clients that end without their path probe, by the
// client's host.
//
// Thread-safety: none.
#ifndef WHALE_FABRIC_VERBS_MISSED_PROBES_H_
#define WHALE_FABRIC_VERBS_MISSED_PROBES_H_

#include <cstddef>
#include <map>
#include <string>
#include <utility>

namespace whale::fabric::verbs {

// `caller` is as the exchange names it: "ipv4:10.0.0.1:4711".
class MissedProbes {
 public:
  void OnMissed(const std::string& caller) {
    if (misses_.size() >= kMaxHosts) misses_.clear();
    const std::string host = HostOf(caller);
    if (++misses_[host] >= kMinMisses) bad_host_ = host;
  }
  void OnArrived(const std::string& caller) {
    if (!misses_.empty()) misses_.erase(HostOf(caller));
  }
  // See ClientPaths::FindBadClientPath.
  std::string TakeBadHost() { return std::exchange(bad_host_, ""); }

 private:
  // A client that is killed while it connects misses its probe, too.
  static constexpr int kMinMisses = 3;
  static constexpr size_t kMaxHosts = 4096;

  static std::string HostOf(const std::string& caller) {
    const size_t begin = caller.starts_with("ipv") ? sizeof("ipv4") : 0;
    return caller.substr(begin, caller.rfind(':') - begin);
  }

  std::map<std::string, int> misses_;  // in a row
  std::string bad_host_;
};

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_MISSED_PROBES_H_
