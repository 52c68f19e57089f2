#include "volume/vm/arguments.h"

#include <cmath>
#include <initializer_list>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace whale::vm {
namespace {

constexpr std::string_view kWritableDisk =
    "the guest could write to a disk outside the volume; give a raw image to "
    "whale vm run --disk, or use -drive with readonly=on";
constexpr std::string_view kOwnMemory =
    "whale vm provides all of the guest's memory, in one piece; give only its "
    "size, as in -m 1G";
constexpr std::string_view kSharedFiles =
    "files of this host are not in a checkpoint; put them on the guest's disk";
constexpr std::string_view kOutsideDevice =
    "its state is outside QEMU, where no checkpoint sees it; use an emulated "
    "device";
constexpr std::string_view kOwnJob =
    "whale vm starts, stops and resumes QEMU itself; leave it out";

bool IsAnyOf(std::string_view word,
             std::initializer_list<std::string_view> words) {
  return absl::c_linear_search(words, word);
}

// The options of QEMU 7.2 that have no value.
bool IsSwitch(std::string_view option) {
  return IsAnyOf(option, {"S",
                          "alt-grab",
                          "ctrl-grab",
                          "daemonize",
                          "enable-kvm",
                          "enable-sync-profile",
                          "full-screen",
                          "h",
                          "help",
                          "mem-prealloc",
                          "no-acpi",
                          "no-fd-bootchk",
                          "no-hpet",
                          "no-reboot",
                          "no-shutdown",
                          "no-user-config",
                          "nodefaults",
                          "nographic",
                          "old-param",
                          "only-migratable",
                          "portrait",
                          "preconfig",
                          "s",
                          "semihosting",
                          "singlestep",
                          "snapshot",
                          "usb",
                          "version",
                          "win2k-hack",
                          "xen-attach",
                          "xen-domid-restrict"});
}

// The value of an option, "first,key=value,..." or JSON.
class Properties {
 public:
  // `first_key`: what a first part without a key stands for.
  Properties(std::string_view text, const std::string& first_key) {
    if (text.starts_with("{")) {
      const auto object = nlohmann::json::parse(text, nullptr, false);
      if (!object.is_object()) return;  // QEMU will say so
      for (const auto& item : object.items()) {
        values_[item.key()] = item.value().is_string()
                                  ? item.value().get<std::string>()
                                  : item.value().dump();
      }
      return;
    }
    // Two commas stand for one within a value.
    const std::string plain =
        absl::StrReplaceAll(std::string(text), {{",,", ";"}});
    bool is_first = true;
    for (const absl::string_view part : absl::StrSplit(plain, ',')) {
      const size_t equals = part.find('=');
      if (equals != absl::string_view::npos) {
        values_[std::string(part.substr(0, equals))] =
            std::string(part.substr(equals + 1));
      } else if (is_first) {
        values_[first_key] = std::string(part);
      } else {
        values_[std::string(part)] = "on";
      }
      is_first = false;
    }
  }

  bool Has(const std::string& key) const { return values_.contains(key); }
  std::string Get(const std::string& key) const {
    return Has(key) ? values_.at(key) : "";
  }
  bool IsOn(const std::string& key) const {
    return IsAnyOf(Get(key), {"on", "yes", "true", "y"});
  }

 private:
  std::map<std::string, std::string> values_;
};

// Each of these returns why the option cannot be replicated, or nothing.

std::string_view DeviceFault(const Properties& device) {
  const std::string driver = device.Get("driver");
  for (const char* prefix : {"vfio-", "vhost-", "usb-host", "usb-redir",
                             "ivshmem", "scsi-block", "scsi-generic", "tpm-"}) {
    if (absl::StartsWith(driver, prefix)) return kOutsideDevice;
  }
  if (absl::StartsWith(driver, "virtio-9p")) return kSharedFiles;
  if (absl::StartsWith(driver, "virtio-balloon")) {
    return "a balloon changes memory without a write that could be tracked; "
           "leave it out";
  }
  return device.Has("memdev") ? kOwnMemory : "";
}

std::string_view NetworkFault(const Properties& network) {
  const std::string type = network.Get("type");
  if (absl::StartsWith(type, "vhost-") || network.IsOn("vhost") ||
      network.IsOn("vhostforce") || network.Has("vhostfd") ||
      network.Has("vhostfds")) {
    return "vhost sends packets past QEMU, so they cannot be held; use a tap "
           "with vhost=off";
  }
  if (type == "hubport" || network.Has("queues") || network.Has("fds")) {
    return "output is held only on a backend with one queue and one NIC; "
           "use -nic without queues";
  }
  return network.Has("smb") ? kSharedFiles : "";
}

std::string_view Fault(std::string_view option, std::string_view value) {
  if (IsAnyOf(option, {"hda", "hdb", "hdc", "hdd", "fda", "fdb", "sd", "pflash",
                       "mtdblock", "snapshot"})) {
    return kWritableDisk;
  }
  if (IsAnyOf(option, {"S", "daemonize", "incoming", "loadvm", "preconfig",
                       "icount", "chroot", "runas"})) {
    return kOwnJob;
  }
  if (IsAnyOf(option, {"mem-path", "numa"})) return kOwnMemory;
  if (IsAnyOf(option, {"virtfs", "fsdev"})) return kSharedFiles;
  if (option == "tpmdev") return kOutsideDevice;
  if (IsAnyOf(option, {"readconfig", "set"})) {
    return "it hides devices from this check; name them on the command line";
  }
  if (option == "net" && value != "none") {
    return "output cannot be held on the hub of -net; use -nic or -netdev";
  }
  const Properties properties(value, option == "device"   ? "driver"
                                     : option == "object" ? "qom-type"
                                                          : "type");
  // They clear the signal by which QEMU dies with its parent.
  if (option == "run-with" &&
      (properties.Has("user") || properties.Has("chroot"))) {
    return kOwnJob;
  }
  if (option == "device") return DeviceFault(properties);
  if (IsAnyOf(option, {"nic", "netdev"})) return NetworkFault(properties);
  if (IsAnyOf(option, {"drive", "blockdev"}) && !properties.IsOn("readonly") &&
      !properties.IsOn("read-only") && properties.Get("media") != "cdrom") {
    return kWritableDisk;
  }
  const bool is_memory =
      absl::StartsWith(properties.Get("qom-type"), "memory-backend-") ||
      (IsAnyOf(option, {"machine", "M"}) && properties.Has("memory-backend")) ||
      (option == "m" && (properties.Has("maxmem") || properties.Has("slots")));
  return is_memory ? kOwnMemory : "";
}

// Returns 0 unless the size is a whole number of MiB.
uint64_t MemoryBytes(std::string_view value) {
  std::string size = Properties(value, "size").Get("size");
  double unit = kMiB;
  if (!size.empty() && absl::ascii_isalpha(size.back())) {
    const size_t power =
        std::string_view("BKMGT").find(absl::ascii_toupper(size.back()));
    if (power == std::string_view::npos) return 0;
    unit = std::pow(1024.0, static_cast<double>(power));
    size.pop_back();
  }
  double number = 0;
  if (!absl::SimpleAtod(size, &number)) return 0;
  const double bytes = number * unit;
  const bool fits = bytes > 0 && bytes < 1e15 && std::fmod(bytes, kMiB) == 0;
  return fits ? static_cast<uint64_t>(bytes) : 0;
}

// Notes the backend's id, and gives it one if it has none.
void NameNetwork(std::string* value, QemuArguments* arguments) {
  const Properties network(*value, "type");
  if (network.Get("type") == "none") return;
  std::string id = network.Get("id");
  if (id.empty()) {
    id = absl::StrCat("whale-net", arguments->network_ids.size());
    absl::StrAppend(value, ",id=", id);
  }
  arguments->network_ids.push_back(std::move(id));
}

void NoteBehaviour(const std::string& option, const std::string& value,
                   QemuArguments* arguments) {
  arguments->uses_terminal |= option == "nographic" || value == "curses" ||
                              absl::StrContains(value, "stdio");
  arguments->has_own_log |= option == "d" || option == "D";
  const Properties properties(value, "type");
  arguments->pauses_at_panic |=
      option == "no-shutdown" ||
      (option == "action" && (properties.Get("panic") == "pause" ||
                              properties.Get("shutdown") == "pause"));
  if (IsAnyOf(option, {"machine", "M"}) && properties.Has("type")) {
    arguments->machine = properties.Get("type");
  }
  if (IsAnyOf(option, {"qmp", "monitor", "mon", "chardev", "name", "pidfile",
                       "display", "vnc", "netdev", "d", "D"})) {
    return;
  }
  std::string part = value;
  if (IsAnyOf(option, {"serial", "parallel", "debugcon"})) {
    part = value == "none" ? value : "";
  } else if (option == "nic") {
    part = value == "none" ? value : properties.Get("model");
  }
  absl::StrAppend(&arguments->hardware, option, " ", part, "\n");
}

absl::Status Refusal(std::string_view argument, std::string_view why) {
  return absl::InvalidArgumentError(
      absl::StrCat("QEMU's argument '", std::string(argument),
                   "' cannot be replicated: ", std::string(why)));
}

}  // namespace

absl::StatusOr<QemuArguments> CheckArguments(
    const std::vector<std::string>& words) {
  if (words.empty()) {
    return absl::InvalidArgumentError(
        "give QEMU's command line after --, as in: -- qemu-system-x86_64 -m "
        "1G");
  }
  QemuArguments arguments{.words = words};
  bool has_default_network = true;
  for (size_t i = 1; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (!absl::StartsWith(word, "-")) return Refusal(word, kWritableDisk);
    const std::string option = word.substr(absl::StartsWith(word, "--") + 1);
    const bool has_value = !IsSwitch(option);
    if (has_value && ++i == words.size()) {
      return absl::InvalidArgumentError(
          absl::StrCat("QEMU's argument '", word, "' needs a value"));
    }
    const std::string value = has_value ? words[i] : "";
    const std::string both = has_value ? absl::StrCat(word, " ", value) : word;
    const std::string_view fault = Fault(option, value);
    if (!fault.empty()) return Refusal(both, fault);

    NoteBehaviour(option, value, &arguments);
    if (IsAnyOf(option, {"nodefaults", "net", "nic", "netdev"})) {
      has_default_network = false;
    }
    if (IsAnyOf(option, {"nic", "netdev"})) {
      NameNetwork(&arguments.words[i], &arguments);
    } else if (option == "device") {
      arguments.attaches_disk |=
          Properties(value, "driver").Get("drive") == kDiskNode;
    } else if (option == "m") {
      arguments.memory_bytes = MemoryBytes(value);
      if (arguments.memory_bytes == 0) {
        return Refusal(both, "give a whole number of MiB, as in -m 512M");
      }
    }
  }
  if (has_default_network) {
    // What QEMU would add, but without the hub.
    arguments.words.insert(arguments.words.end(), {"-nic", "user"});
    NameNetwork(&arguments.words.back(), &arguments);
  }
  return arguments;
}

std::string MachineForResume(const QemuArguments& arguments,
                             std::string_view devices) {
  // QEMU's stream begins with its magic, its version, the tag of the
  // configuration, and the length of the type in four bytes.
  constexpr std::string_view kStart("QEVM\0\0\0\3\7\0\0\0", 12);
  if (!devices.starts_with(kStart) || devices.size() == kStart.size())
    return "";
  const std::string stored(devices.substr(
      kStart.size() + 1, static_cast<uint8_t>(devices[kStart.size()])));
  const std::string& given = arguments.machine;
  const std::string family = given == "pc"    ? "pc-i440fx-"
                             : given == "q35" ? "pc-q35-"
                                              : given + "-";
  const bool is_plain = stored.find(',') == std::string::npos;
  return is_plain && (given.empty() || stored.starts_with(family)) ? stored
                                                                   : "";
}

}  // namespace whale::vm
