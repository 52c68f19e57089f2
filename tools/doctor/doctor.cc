// whale doctor: what this host lacks for a server.
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/printable.h"
#include "tools/base/json_text.h"
#include "tools/base/output.h"
#include "tools/doctor/checks.h"
#include "tools/doctor/service.h"
#include "tools/options/choice.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

const char* VerdictName(Verdict verdict) {
  switch (verdict) {
    case Verdict::kOk:
      return "ok";
    case Verdict::kNote:
      return "note";
    case Verdict::kProblem:
      return "PROBLEM";
  }
  return "";
}

void PrintJson(const Findings& findings) {
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const Finding& f : findings) {
    list.push_back({{"what", f.what},
                    {"verdict", VerdictName(f.verdict)},
                    {"text", f.text},
                    {"cure", f.cure}});
    for (const auto& [name, value] : f.figures) {
      list.back()["figures"][name] = value;
    }
  }
  Print(JsonText(list, 2));
}

void PrintText(const Findings& findings) {
  for (const Finding& f : findings) {
    Print(absl::StrFormat("%-8s %s: %s\n", VerdictName(f.verdict),
                          PrintableLine(f.what), PrintableLine(f.text)));
    if (!f.cure.empty())
      Print(absl::StrCat("         -> ", PrintableLine(f.cure), "\n"));
  }
}

int RunDoctor(const Options& options, const std::string& workers,
              DoctorFlags flags, bool json) {
  Findings findings;
  const absl::Status status =
      FollowService(options, workers, &flags, &findings);
  if (!status.ok()) return PrintError(status);
  CheckHost(flags, &findings);
  CheckLimits(flags, &findings);
  CheckPersistentMemory(flags, &findings);
  CheckDisk(flags, &findings);
  CheckAdapters(flags, &findings);
  CheckChoice(flags, &findings);
  CheckPeers(flags, &findings);
  json ? PrintJson(findings) : PrintText(findings);
  const bool problem = std::any_of(
      findings.begin(), findings.end(),
      [](const Finding& f) { return f.verdict == Verdict::kProblem; });
  return problem ? kExitError : kExitOk;
}

}  // namespace

void RegisterDoctor(Program& program) {
  Command& command = program.Add(
      "doctor", "Checks this host",
      "Checks kernel, CPU, memory, disk space, limits, persistent memory, RDMA "
      "NICs and ports. Measures\nthe disk of --dir for about a second, and "
      "says how fast writes will be. With\n--cluster it also writes a byte "
      "under a key "
      "of each shard (whale.doctor.N), reads it at every\nreplica, and deletes "
      "it. Exit code 2 if there is a problem.\n\n"
      "If the file of --config has a table [serve], it checks that server's "
      "pools, fabric and TLS files.\nIt also checks the TLS files of the "
      "tables "
      "[coordinator] and [redis].");
  struct Flags {
    DoctorFlags doctor;
    std::string workers = "1";
    bool json = false;
  };
  auto flags = std::make_shared<Flags>();
  Options& options = command.options;
  options.AddBytes("pool-bytes", &flags->doctor.pool_bytes,
                   "size of each pool that must fit");
  options.AddCount("replicas", &flags->doctor.replicas,
                   "number of pools on this host", 1, 16);
  options.AddString("workers", &flags->workers,
                    "as for whale serve; if given, the default of --replicas");
  AddChoice(&options, "domain", &flags->doctor.domain,
            "as for whale serve; if given, new pools that the memory cannot "
            "hold are a problem");
  options.AddPath("dir", &flags->doctor.dir, "directory for the pools");
  options.AddAddresses("cluster", &flags->doctor.cluster,
                       "coordinators of a cluster that must be reachable");
  options.AddDuration("timeout", &flags->doctor.timeout,
                      "time to wait for each reply of the cluster");
  AddSecurityFlags(&options, &flags->doctor.security);
  AddChoice(
      &options, "fabric", &flags->doctor.fabric,
      "network to the servers: shm, tcp, verbs, or auto for the one that they "
      "use");
  options.AddString("verbs", &flags->doctor.verbs,
                    "settings as for whale serve: device=..,gid-index=..");
  options.AddString(
      "fabric-advertise", &flags->doctor.fabric_advertise,
      "as for whale serve; that server's certificate must have this name");
  options.AddFlag("json", &flags->json, "print JSON");
  options.UnneededIf({"timeout", "Security"}, "it is for --cluster",
                     [flags] { return flags->doctor.cluster.empty(); });
  options.InheritFrom(
      "serve", {"pool-bytes", "workers", "domain", "dir", "fabric", "verbs",
                "fabric-advertise", "tls-ca", "tls-cert", "tls-key"});
  command.run = [flags, &options] {
    return RunDoctor(options, flags->workers, flags->doctor, flags->json);
  };
}

}  // namespace whale::tools
