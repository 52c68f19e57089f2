// Which device, port and GID a fabric uses.
//
// By link state and by how far the address reaches, never by a name or a fixed
// index: those differ between hosts and change with drivers. On Ethernet only
// RoCE v2 GIDs are taken by themselves (v1 cannot be routed), IPv4 and global
// IPv6 before link-local ones, and those of this network namespace before
// others; on InfiniBand the port's own GID. What the user gives wins, and what
// it excludes is not used. A preferred address decides among RoCE ports, but
// never against InfiniBand, whose hosts set connections up over Ethernet.
// Between InfiniBand and RoCE with IPv4, the first name does decide: another
// rule would split a cluster during its upgrade. See DoubtAbout.
#ifndef WHALE_FABRIC_VERBS_DEVICE_H_
#define WHALE_FABRIC_VERBS_DEVICE_H_

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "fabric/verbs/partition.h"
#include "fabric/verbs/verbs_fabric.h"

struct ibv_context;

namespace whale::fabric::verbs {

using RawGid = std::array<uint8_t, 16>;

enum class GidType : uint8_t { kInfiniband, kRoceV1, kRoceV2 };
std::string_view GidTypeName(GidType type);

struct Gid {
  uint32_t index = 0;
  GidType type = GidType::kRoceV2;
  RawGid raw{};
  // Its interface is in another network namespace: the kernel lists all.
  bool is_foreign = false;
};

// "10.0.0.1" or "fe80::1": of a RoCE GID the address of the interface.
std::string GidText(const RawGid& gid);
bool IsIpv4(const RawGid& gid);
bool IsLinkLocal(const RawGid& gid);
bool IsLoopback(const RawGid& gid);

struct Port {
  std::string device;
  uint32_t number = 1;
  bool active = false;
  bool ethernet = false;  // else InfiniBand
  uint16_t lid = 0;
  uint32_t mtu_bytes = 1024;  // active
  std::vector<Gid> gids;
  bool needs_grh = false;             // IBV_QPF_GRH_REQUIRED
  std::vector<Partition> partitions;  // InfiniBand: its P_Key table
  // The name of a transport that cannot be used: "iWARP". Else empty.
  std::string other_transport;
};

struct PortChoice {
  Port port;
  Gid gid;
  std::vector<Partition> partitions;  // that may be used, best first

  Partition first_partition() const {
    return partitions.empty() ? Partition{} : partitions.front();
  }
};

// All ports of all devices that this process may use. kNotFound: there is no
// device, or no driver for it.
absl::StatusOr<std::vector<Port>> ListPorts();
// The ports of an open device; none if it cannot be queried.
std::vector<Port> PortsOf(ibv_context* context);

// Errors: kNotFound (no such device, port or index; names what there is),
// kFailedPrecondition (none is active, or has an address that can be used),
// kUnimplemented (neither InfiniBand nor RoCE).
absl::StatusOr<PortChoice> ChoosePort(const std::vector<Port>& ports,
                                      const VerbsOptions& options);

// If `choice` is on Ethernet only because its name comes before that of an
// InfiniBand port, returns a text with both and how to choose. Else empty.
std::string DoubtAbout(const PortChoice& choice, const std::vector<Port>& ports,
                       const VerbsOptions& options);

// Returns the choice `before` as it is on `port` now: the same GID, with the
// present index, LID and partitions. A port that is down may get all of them
// back. Errors: kNotFound (the port is active without the GID, or without the
// wanted partition).
absl::StatusOr<PortChoice> FollowPort(const Port& port,
                                      const PortChoice& before,
                                      const VerbsOptions& options);

// Returns true if `port` has an address that can replace that of `first`, and
// that it did not have then.
bool IsRenumbered(const Port& port, const PortChoice& first);

// "mlx5_0 port 1, RoCE v2, GID 3 (10.0.0.1), MTU 4096".
std::string DescribeChoice(const PortChoice& choice, uint32_t mtu_bytes);

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_DEVICE_H_
