// The checks of `whale doctor`, one function per subject. Each says what the
// host has, what that means for a server, and how to cure a problem. A host
// that has nothing of a subject is no error.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_DOCTOR_CHECKS_H_
#define WHALE_TOOLS_DOCTOR_CHECKS_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "fabric/verbs/device.h"
#include "tools/options/security_flags.h"

namespace whale::tools {

enum class Verdict { kOk, kNote, kProblem };

struct Finding {
  std::string what;
  Verdict verdict = Verdict::kOk;
  std::string text;
  std::string cure;  // empty: nothing to do
  // Names and values of measurements, for programs.
  std::vector<std::pair<std::string, double>> figures = {};
};
using Findings = std::vector<Finding>;

struct DoctorFlags {
  std::vector<std::string> cluster;
  absl::Duration timeout = absl::Seconds(5);
  std::string fabric = "auto";
  std::string verbs;
  std::string fabric_advertise;
  SecurityFlags security;
  uint64_t pool_bytes = 512ull << 20;
  uint32_t replicas = 3;
  std::string dir = "/dev/shm";
  std::string domain;  // as for a server; empty: not known
  // For tests.
  std::string sysfs = "/sys";
  std::string sysctl = "/proc/sys";
  uint64_t open_files = 0;  // the limit; 0: that of this process
  uint64_t page_bytes = 0;  // 0: the kernel's
};

// Kernel, processor, memory, room for pools, TCP, ports.
void CheckHost(const DoctorFlags& flags, Findings* findings);
// How much may be locked, how many files may be open, and huge pages.
void CheckLimits(const DoctorFlags& flags, Findings* findings);
// NVDIMMs, DAX, and what a pool in --dir would survive.
void CheckPersistentMemory(const DoctorFlags& flags, Findings* findings);
// Measures the disk of --dir for about a second, and says how fast writes are
// with it. Leaves nothing there.
void CheckDisk(const DoctorFlags& flags, Findings* findings);
// Adapters, their ports, and how far they are from the memory.
void CheckAdapters(const DoctorFlags& flags, Findings* findings);
// The address that the fabric `verbs` would choose, and why. Adds the reason to
// the finding of CheckAdapters for each address.
void CheckChoice(const DoctorFlags& flags, Findings* findings);
void AddChoice(const std::vector<fabric::verbs::Port>& ports,
               const fabric::VerbsOptions& options, bool required,
               Findings* findings);
// The coordinators, and each server of theirs through the fabric: a value is
// written, read at every replica, and deleted.
void CheckPeers(const DoctorFlags& flags, Findings* findings);

// The cure for a limit on locked memory, for a unit and for a login.
std::string MemlockCure();

// Names in a directory of sysfs or /dev, sorted; none if it is not there.
std::vector<std::string> NamesIn(const std::string& directory,
                                 const std::string& prefix = "");
// A file's first line; empty if there is none.
std::string LineIn(const std::string& path);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_DOCTOR_CHECKS_H_
