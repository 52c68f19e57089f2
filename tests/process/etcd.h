// An etcd of three members on loopback, which end with the object.
//
// Thread-safety: none.
#ifndef WHALE_TESTS_PROCESS_ETCD_H_
#define WHALE_TESTS_PROCESS_ETCD_H_

#include <array>
#include <memory>
#include <string>

#include "common/child_process.h"
#include "tests/process/reserved_ports.h"

namespace whale::process_test {

class Etcd {
 public:
  static constexpr int kMembers = 3;

  // Starts all members, and does not wait for them. `tag`: see StartChild.
  explicit Etcd(std::string tag);
  Etcd(const Etcd&) = delete;
  Etcd& operator=(const Etcd&) = delete;
  // Prints the members' logs if the test has failed.
  ~Etcd();

  std::string url(size_t member) const { return UrlAt(2 * member); }
  // For --store.
  std::string spec() const;

  // Again, after Kill.
  void Start(size_t member);
  void Kill(size_t member) { members_.at(member).reset(); }

 private:
  std::string peer_url(size_t member) const { return UrlAt(2 * member + 1); }
  std::string UrlAt(size_t port_offset) const;

  const std::string tag_;
  const std::string folder_;
  const ReservedPorts ports_;
  std::array<std::unique_ptr<ChildProcess>, kMembers> members_;
};

}  // namespace whale::process_test

#endif  // WHALE_TESTS_PROCESS_ETCD_H_
