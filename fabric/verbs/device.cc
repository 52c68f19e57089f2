#include "fabric/verbs/device.h"

#include <endian.h>
#include <ifaddrs.h>
#include <infiniband/verbs.h>
#include <net/if.h>
#include <netinet/in.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/cleanup/cleanup.h"
#include "common/status_macros.h"
#include "fabric/verbs/handles.h"

namespace whale::fabric::verbs {
namespace {

constexpr size_t kMostGids = 1024;  // of one device

GidType TypeOf(uint32_t type) {
  switch (type) {
    case IBV_GID_TYPE_ROCE_V2:
      return GidType::kRoceV2;
    case IBV_GID_TYPE_ROCE_V1:
      return GidType::kRoceV1;
    default:
      return GidType::kInfiniband;
  }
}

uint32_t MtuBytes(ibv_mtu mtu) { return 128u << mtu; }

// The IP addresses of this network namespace, as GIDs.
std::vector<RawGid> OwnAddresses() {
  std::vector<RawGid> own;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return own;
  for (const ifaddrs* it = list; it != nullptr; it = it->ifa_next) {
    if (it->ifa_addr == nullptr) continue;
    RawGid gid{};
    if (it->ifa_addr->sa_family == AF_INET) {
      gid[10] = gid[11] = 0xff;
      std::memcpy(&gid[12],
                  &reinterpret_cast<sockaddr_in*>(it->ifa_addr)->sin_addr, 4);
      own.push_back(gid);
    } else if (it->ifa_addr->sa_family == AF_INET6) {
      std::memcpy(gid.data(),
                  &reinterpret_cast<sockaddr_in6*>(it->ifa_addr)->sin6_addr,
                  gid.size());
      own.push_back(gid);
    }
  }
  freeifaddrs(list);
  return own;
}

// Each namespace numbers its interfaces by itself, so the address decides. Only
// the link-local GID exists without one.
bool IsForeign(const RawGid& gid, uint32_t interface,
               const std::vector<RawGid>& own) {
  if (interface == 0) return false;
  char name[IF_NAMESIZE];
  if (IsLinkLocal(gid)) return if_indextoname(interface, name) == nullptr;
  return std::find(own.begin(), own.end(), gid) == own.end();
}

std::vector<Partition> PartitionTable(ibv_context* context, uint32_t port,
                                      uint16_t length) {
  std::vector<Partition> table;
  for (uint16_t index = 0; index < length; ++index) {
    __be16 key = 0;
    if (ibv_query_pkey(context, static_cast<uint8_t>(port), index, &key) == 0 &&
        key != 0) {
      table.push_back({.index = index, .key = be16toh(key)});
    }
  }
  return table;
}

// On Ethernet, only iWARP has GIDs that are not of RoCE.
std::string OtherTransport(const ibv_device& device, const Port& port) {
  const bool has_plain_gid = std::any_of(
      port.gids.begin(), port.gids.end(),
      [](const Gid& gid) { return gid.type == GidType::kInfiniband; });
  if (device.transport_type == IBV_TRANSPORT_IWARP) return "iWARP";
  if (device.transport_type != IBV_TRANSPORT_IB) {
    return "a vendor's own transport (such as EFA or usNIC)";
  }
  return port.ethernet && has_plain_gid ? "iWARP" : "";
}

}  // namespace

std::vector<Port> PortsOf(ibv_context* context) {
  std::vector<Port> ports;
  ibv_device_attr device = {};
  if (ibv_query_device(context, &device) != 0) return ports;
  std::vector<ibv_gid_entry> gids(kMostGids);
  const ssize_t gid_count =
      ibv_query_gid_table(context, gids.data(), gids.size(), 0);
  gids.resize(std::max<ssize_t>(gid_count, 0));
  const std::vector<RawGid> own = OwnAddresses();
  for (uint32_t number = 1; number <= device.phys_port_cnt; ++number) {
    ibv_port_attr attributes = {};
    if (ibv_query_port(context, static_cast<uint8_t>(number), &attributes) !=
        0) {
      continue;
    }
    Port& port = ports.emplace_back();
    port.device = ibv_get_device_name(context->device);
    port.number = number;
    port.active = attributes.state == IBV_PORT_ACTIVE;
    port.ethernet = attributes.link_layer == IBV_LINK_LAYER_ETHERNET;
    port.lid = attributes.lid;
    port.mtu_bytes = MtuBytes(attributes.active_mtu);
    port.needs_grh = (attributes.flags & IBV_QPF_GRH_REQUIRED) != 0;
    for (const ibv_gid_entry& entry : gids) {
      if (entry.port_num != number) continue;
      Gid gid{.index = entry.gid_index, .type = TypeOf(entry.gid_type)};
      std::memcpy(gid.raw.data(), entry.gid.raw, gid.raw.size());
      gid.is_foreign =
          port.ethernet && IsForeign(gid.raw, entry.ndev_ifindex, own);
      port.gids.push_back(gid);
    }
    if (!port.ethernet) {
      port.partitions =
          PartitionTable(context, number, attributes.pkey_tbl_len);
    }
    port.other_transport = OtherTransport(*context->device, port);
  }
  return ports;
}

absl::StatusOr<std::vector<Port>> ListPorts() {
  int count = 0;
  ibv_device** devices = ibv_get_device_list(&count);
  if (devices == nullptr || count == 0) {
    if (devices != nullptr) ibv_free_device_list(devices);
    return absl::NotFoundError(
        "verbs: this host has no RDMA device that libibverbs knows; is the "
        "adapter's driver loaded (lsmod, rdma link show) and its provider "
        "installed (ibverbs-providers)? To try RDMA without a NIC, run "
        "`tests/guest/run.sh quickstart` in Whale's source tree");
  }
  const absl::Cleanup free_list = [&] { ibv_free_device_list(devices); };
  std::vector<Port> ports;
  for (int i = 0; i < count; ++i) {
    const ContextHandle context(ibv_open_device(devices[i]));
    if (context == nullptr) continue;
    for (Port& port : PortsOf(context.get())) ports.push_back(std::move(port));
  }
  if (ports.empty()) {
    return absl::PermissionDeniedError(
        "verbs: the RDMA devices of this host cannot be opened; give this user "
        "access to /dev/infiniband/uverbs*");
  }
  // Not by the order in which drivers were loaded.
  std::sort(ports.begin(), ports.end(), [](const Port& a, const Port& b) {
    return a.device != b.device ? a.device < b.device : a.number < b.number;
  });
  return ports;
}

}  // namespace whale::fabric::verbs
