// Profiles, and what tests do to the mock.
#include "fabric/verbs/mock/mock.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <thread>

#include "fabric/verbs/mock/network.h"
#include "fabric/verbs/mock/objects.h"
#include "fabric/verbs/mock/transfer.h"

namespace whale::fabric::verbs::mock {
namespace {

// What belongs to this process alone.
struct Settings {
  std::mutex mutex;
  std::condition_variable changed;
  std::optional<Profile> profile;
  bool holds_resolutions = false;
  int resolutions = 0;
  std::optional<std::thread::id> holder_of_commands;
};

thread_local int commands_of_this_thread = 0;

Settings& TheSettings() {
  static Settings* const settings = new Settings();
  return *settings;
}

bool AddTrait(std::string_view name, Profile* profile) {
  if (name == "infiniband") {
    profile->is_infiniband = true;
  } else if (name == "grh") {
    profile->is_infiniband = profile->needs_grh = true;
  } else if (name == "pkeys") {
    profile->is_infiniband = true;
    profile->partition_keys = {0x7fff, 0x8001};
  } else if (name == "nosrq") {
    profile->has_srq = false;
  } else if (name == "norights") {
    profile->ignores_rights = true;
  } else if (name == "late-flush") {
    profile->flushes_late = true;
  } else if (name == "slow-rtr") {
    profile->rtr_delay_ms = 200;
  } else if (name == "unreachable") {
    profile->is_unreachable = true;
  } else if (name == "iwarp") {
    profile->is_iwarp = true;
  } else if (name == "slow-firmware") {
    profile->command_delay_ms = 1;
  } else if (name == "late-writes") {
    profile->late_write_ms = 300;
  } else if (name == "old-kernel") {
    profile->has_copy_on_fork = false;
  } else if (name == "two-devices") {
    profile->has_two_devices = true;
  } else if (name == "irdma-39") {
    profile->receive_opcode = IBV_WC_RECV_RDMA_WITH_IMM;
  } else if (name == "irdma-44") {
    profile->receive_opcode = IBV_WC_RECV;
  } else if (name == "mana") {
    profile->ignores_inline = true;
  } else if (name == "bnxt-47") {
    profile->repeats_length = true;
  } else {
    return name.empty();
  }
  return true;
}

void ForDevicesOf(uint8_t host, const std::function<void(Device&)>& act) {
  const Lock lock;
  for (Device& device : TheNetwork().devices) {
    if (device.process == getpid() && device.profile.host == host) act(device);
  }
}

}  // namespace

std::optional<Profile> ParseProfile(std::string_view text) {
  Profile profile;
  for (;;) {
    const size_t comma = text.find(',');
    if (!AddTrait(text.substr(0, comma), &profile)) return std::nullopt;
    if (comma == std::string_view::npos) return profile;
    text.remove_prefix(comma + 1);
  }
}

void UseProfile(const Profile& profile) {
  const std::lock_guard lock(TheSettings().mutex);
  TheSettings().profile = profile;
}

void ResetProfile() {
  const std::lock_guard lock(TheSettings().mutex);
  TheSettings().profile.reset();
}

Profile CurrentProfile() {
  Settings& settings = TheSettings();
  const std::lock_guard lock(settings.mutex);
  if (settings.profile) return *settings.profile;
  const char* text = std::getenv("MOCK_VERBS");
  const std::optional<Profile> profile =
      ParseProfile(text == nullptr ? "" : text);
  if (profile) return *profile;
  std::fputs("mock verbs: MOCK_VERBS has an unknown name\n", stderr);
  std::abort();
}

ibv_gid GidOf(const Profile& profile) {
  ibv_gid gid = {};
  if (profile.is_infiniband || profile.is_iwarp) {
    gid.raw[0] = 0xfe;
    gid.raw[1] = 0x80;
  } else {
    gid.raw[10] = gid.raw[11] = 0xff;
    std::ranges::copy(profile.subnet, &gid.raw[12]);
  }
  gid.raw[15] = profile.host;
  return gid;
}

void Raise(uint8_t host, ibv_event_type event,
           const std::function<void(Profile&)>& change) {
  ForDevicesOf(host, [&](Device& device) {
    change(device.profile);
    if (event == IBV_EVENT_DEVICE_FATAL) {
      FailDevice(device);
      return;
    }
    ibv_async_event report = {};
    report.event_type = event;
    report.element.port_num = 1;
    Report(device, report);
  });
}

void Unplug(uint8_t host) {
  ForDevicesOf(host, [](Device& device) {
    device.has_failed = device.is_unplugged = true;
    RingDoorbell(device.doorbell);
  });
}

void HoldResolutions(bool hold) {
  const std::lock_guard lock(TheSettings().mutex);
  TheSettings().holds_resolutions = hold;
  TheSettings().changed.notify_all();
}

int Resolutions() {
  const std::lock_guard lock(TheSettings().mutex);
  return TheSettings().resolutions;
}

void ResolveInVain() {
  Settings& settings = TheSettings();
  std::unique_lock lock(settings.mutex);
  ++settings.resolutions;
  if (settings.holds_resolutions) {
    settings.changed.wait(lock, [&] { return !settings.holds_resolutions; });
  } else {
    settings.changed.wait_for(lock, std::chrono::seconds(1),
                              [] { return false; });
  }
}

void HoldCommands(bool hold) {
  Settings& settings = TheSettings();
  const std::lock_guard lock(settings.mutex);
  settings.holder_of_commands.reset();
  if (hold) settings.holder_of_commands = std::this_thread::get_id();
  settings.changed.notify_all();
}

int CommandsOfThisThread() { return commands_of_this_thread; }

void SendCommand(const ibv_context* context) {
  ++commands_of_this_thread;
  uint32_t delay_ms = 0;
  {
    const Lock lock;
    delay_ms = DeviceOf(context).profile.command_delay_ms;
  }
  std::this_thread::sleep_for(std::chrono::milliseconds(delay_ms));
  Settings& settings = TheSettings();
  const std::thread::id self = std::this_thread::get_id();
  std::unique_lock lock(settings.mutex);
  settings.changed.wait(
      lock, [&] { return settings.holder_of_commands.value_or(self) == self; });
}

Costs CostsOf(uint8_t host) {
  Costs sum;
  ForDevicesOf(host, [&sum](const Device& device) {
    sum.doorbells += device.costs.doorbells;
    sum.inline_sends += device.costs.inline_sends;
    sum.fetched_sends += device.costs.fetched_sends;
  });
  return sum;
}

std::vector<RegionInfo> Regions() {
  const Lock lock;
  const pid_t self = getpid();
  std::vector<RegionInfo> regions;
  for (const Region& region : TheNetwork().regions) {
    if (region.process == self) regions.push_back(region.info);
  }
  return regions;
}

std::vector<PairInfo> Pairs() {
  const Lock lock;
  const pid_t self = getpid();
  std::vector<PairInfo> pairs;
  for (const Pair& pair : TheNetwork().pairs) {
    if (pair.process != self) continue;
    const Profile& profile = TheNetwork().devices[pair.device].profile;
    pairs.push_back(
        {.host = profile.host,
         .domain = pair.domain,
         .access = pair.attributes.qp_access_flags,
         .partition_key = profile.partition_keys[pair.attributes.pkey_index],
         .posted_receives = pair.receives.size,
         .number = pair.number,
         .completion_vector =
             TheNetwork().completion_queues[pair.send_completions].vector});
  }
  return pairs;
}

}  // namespace whale::fabric::verbs::mock
