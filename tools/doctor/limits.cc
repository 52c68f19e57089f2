// whale doctor: locked memory, open files and huge pages.
#include <pwd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "common/unit_text.h"
#include "common/units.h"
#include "daemon/host.h"
#include "tools/doctor/checks.h"

namespace whale::tools {
namespace {

std::string UserName() {
  const passwd* user = getpwuid(geteuid());
  return user != nullptr ? user->pw_name : absl::StrCat(geteuid());
}

// An adapter needs all that it may write to locked. The fabric raises the soft
// limit to the hard one.
Finding CheckLockedMemory(const DoctorFlags& flags) {
  rlimit limit{};
  getrlimit(RLIMIT_MEMLOCK, &limit);
  if (limit.rlim_max == RLIM_INFINITY || geteuid() == 0) {
    return {"locked memory", Verdict::kOk,
            geteuid() == 0 && limit.rlim_max != RLIM_INFINITY
                ? "no limit for root; other users have one"
                : "unlimited",
            ""};
  }
  const bool adapter = !NamesIn(flags.sysfs + "/class/infiniband").empty();
  const std::string text = absl::StrCat("at most ", HumanBytes(limit.rlim_max));
  if (!adapter) {
    return {"locked memory", Verdict::kOk,
            text + "; enough without an RDMA adapter", ""};
  }
  // The pool is registered for servers and for clients. The buffers are those
  // for values, for three shards and for some connections.
  constexpr uint64_t kBufferBytes = 192 * kMiB;
  const uint64_t needed = 2 * flags.pool_bytes + kBufferBytes;
  return {"locked memory",
          limit.rlim_max < needed ? Verdict::kProblem : Verdict::kNote,
          absl::StrCat(text, "; over verbs, a server with a pool of ",
                       HumanBytes(flags.pool_bytes), " counts about ",
                       HumanBytes(needed), " against that"),
          MemlockCure()};
}

// Servers raise their limit to the most that they may have.
Finding CheckOpenFiles(const DoctorFlags& flags) {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  const uint64_t most =
      flags.open_files != 0 ? flags.open_files : limit.rlim_max;
  const uint32_t connections = daemon::ConnectionsFor(most);
  const std::string text = most == RLIM_INFINITY
                               ? "unlimited"
                               : absl::StrCat("at most ", most, " per process");
  if (connections >= daemon::kEnoughConnections) {
    return {"open files", Verdict::kOk,
            absl::StrCat(text, "; ", connections, " connections over tcp"), ""};
  }
  return {"open files", Verdict::kProblem,
          absl::StrCat(text, "; a server then takes ", connections,
                       " connections instead of ", daemon::kEnoughConnections,
                       " or more"),
          "in the unit: LimitNOFILE=65536; for logins: ulimit -Hn 65536 as "
          "root, or /etc/security/limits.conf"};
}

Finding CheckHugePages(const DoctorFlags& flags) {
  const std::string dir = flags.sysfs + "/kernel/mm/hugepages/hugepages-2048kB";
  const std::string total = LineIn(dir + "/nr_hugepages");
  if (total.empty()) {
    return {"huge pages", Verdict::kNote, "the kernel has none of 2 MiB", ""};
  }
  std::string text = absl::StrCat(LineIn(dir + "/free_hugepages"), " of ",
                                  total, " of 2 MiB free");
  const std::string transparent =
      LineIn(flags.sysfs + "/kernel/mm/transparent_hugepage/shmem_enabled");
  if (!transparent.empty()) {
    absl::StrAppend(&text, "; for shared memory by itself: ", transparent);
  }
  return {"huge pages", Verdict::kOk, text, ""};
}

}  // namespace

std::string MemlockCure() {
  return absl::StrCat(
      "in the unit: LimitMEMLOCK=infinity; for logins, in "
      "/etc/security/limits.conf: ",
      UserName(), " - memlock unlimited");
}

void CheckLimits(const DoctorFlags& flags, Findings* findings) {
  findings->push_back(CheckLockedMemory(flags));
  findings->push_back(CheckOpenFiles(flags));
  findings->push_back(CheckHugePages(flags));
}

}  // namespace whale::tools
