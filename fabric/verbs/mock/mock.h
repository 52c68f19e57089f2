// A mock of libibverbs, for tests: RDMA devices that soft-RoCE cannot imitate.
//
// It moves data between RC queue pairs, within a process or between processes.
// It checks what a device checks: states, paths, P_Keys, rights, protection
// domains, bounds and the sizes of queues. It follows the manual pages of
// rdma-core, and no real device was compared with it. A request is carried out
// while it is posted, and there is no on-demand paging and no FLUSH.
//
// Link it into a test, or load libwhale_mock_verbs.so with LD_PRELOAD:
//
//   MOCK_VERBS      the profile; see ParseProfile
//   MOCK_VERBS_DIR  a directory. Processes with the same one reach each other.
//                   The mock notes each queue pair and region in its file
//                   `log`. A file `fatal-PID` makes that process's device fail.
//                   A file `drop-PID` has its `drops_from_bytes`, as text.
//
// The names lack WHALE_, since `whale dev` keeps such variables from its
// children.
//
// Thread-safety: safe from any thread.
#ifndef WHALE_FABRIC_VERBS_MOCK_MOCK_H_
#define WHALE_FABRIC_VERBS_MOCK_MOCK_H_

#include <infiniband/verbs.h>

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

namespace whale::fabric::verbs::mock {

inline constexpr uint32_t kDropsNothing = UINT32_MAX;

// A device with one port.
struct Profile {
  bool is_infiniband = false;  // else Ethernet
  bool is_iwarp = false;
  bool is_active = true;
  bool needs_grh = false;
  bool has_srq = true;
  // Receives of a broken queue pair are flushed some polls later. They are lost
  // if it is destroyed before.
  bool flushes_late = false;
  // Queue pairs serve WRITEs and READs, whatever rights they were given.
  bool ignores_rights = false;
  // The port also lists a GID of another network namespace.
  bool has_foreign_gid = false;
  // Its address is not resolved: a peer's step to RTR blocks, then times out.
  bool is_unreachable = false;
  uint32_t rtr_delay_ms = 0;  // of each own step to RTR
  uint8_t host = 1;           // the GID is 127.0.0.HOST, or fe80::HOST
  uint16_t lid = 7;
  std::array<uint16_t, 4> partition_keys = {0xffff};
  uint64_t max_pinned_bytes = UINT64_MAX;  // of the process
  // The switch drops packets to this port that carry at least so many bytes.
  // Their sender repeats them as its queue pair says, while it is polled.
  uint32_t drops_from_bytes = kDropsNothing;
  bool has_address = true;           // else the port has no GID
  uint32_t max_inline_bytes = 256;   // at most that
  bool lowers_inline_bytes = false;  // grants less instead of failing, as hns
  // Of each command to the firmware that ends a connection: breaking or
  // destroying a queue pair, and deregistering memory.
  uint32_t command_delay_ms = 0;
  // Not 0: as with adaptive routing, the WRITEs that directly follow a WRITE
  // land before it. Every `late_write_period`th time it is late by so long,
  // while its sender is polled.
  uint32_t late_write_ms = 0;
  uint32_t late_write_period = 100;
  bool has_copy_on_fork = true;  // of the kernel
  // The host has the devices mock0 and mock1. As with soft-RoCE, each takes
  // its GID from the network interface of its name. Packets stay in their /24.
  bool has_two_devices = false;
  std::array<uint8_t, 3> subnet = {127, 0, 0};
  // Every receive completes with this opcode, as with irdma before
  // rdma-core 52.
  std::optional<ibv_wc_opcode> receive_opcode;
  bool ignores_inline = false;  // IBV_SEND_INLINE, as mana
  // An empty request gets the length of the one before it, as with bnxt_re of
  // rdma-core 47 to 49.
  bool repeats_length = false;
};

// Names with commas between them: infiniband, grh (implies infiniband), pkeys
// (infiniband; a limited member at index 0, a full one at 1), nosrq,
// late-flush, slow-rtr, unreachable, iwarp, norights, slow-firmware,
// late-writes, old-kernel, two-devices, irdma-39 (receives look like WRITEs),
// irdma-44 (they look like SENDs), mana, bnxt-47. Returns nothing for another
// name.
std::optional<Profile> ParseProfile(std::string_view text);

// Sets the profile of the devices that this process opens from now on.
void UseProfile(const Profile& profile);
// Goes back to the profile of the environment.
void ResetProfile();

// Changes the open devices of `host`, and lets them report `event`. After
// IBV_EVENT_DEVICE_FATAL they work no more.
void Raise(
    uint8_t host, ibv_event_type event,
    const std::function<void(Profile&)>& change = [](Profile&) {});
// Unplugs the open devices of `host`: their event descriptors report an error.
void Unplug(uint8_t host);

// While held, steps to RTR towards unreachable ports block instead of timing
// out after a second. When released, they time out at once.
void HoldResolutions(bool hold);
// Returns how many such steps have begun in this process.
int Resolutions();

// While held, commands that end a connection block on all threads but the
// caller's.
void HoldCommands(bool hold);
// Returns how many such commands the calling thread has sent.
int CommandsOfThisThread();

// Work that crosses PCIe, as the open devices of `host` have counted it.
struct Costs {
  uint64_t doorbells = 0;
  uint64_t inline_sends = 0;   // SENDs and WRITEs
  uint64_t fetched_sends = 0;  // whose bytes the NIC reads from memory
};
Costs CostsOf(uint8_t host);

// What this process has now.
struct RegionInfo {
  uint32_t domain = 0;
  uint64_t address = 0;
  uint64_t length_bytes = 0;
  unsigned access = 0;
  uint32_t key = 0;
};
std::vector<RegionInfo> Regions();
struct PairInfo {
  uint8_t host = 0;
  uint32_t domain = 0;
  unsigned access = 0;
  uint16_t partition_key = 0;
  uint32_t posted_receives = 0;
  uint32_t number = 0;
  int completion_vector = 0;
};
std::vector<PairInfo> Pairs();

}  // namespace whale::fabric::verbs::mock

#endif  // WHALE_FABRIC_VERBS_MOCK_MOCK_H_
