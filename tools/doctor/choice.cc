// whale doctor: which port and address the fabric `verbs` would take, why, and
// whether that device works.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/processor.h"
#include "fabric/verbs/probe.h"
#include "fabric/verbs/verbs_fabric.h"
#include "tools/doctor/checks.h"

namespace whale::tools {
namespace {

using fabric::verbs::Gid;
using fabric::verbs::GidText;
using fabric::verbs::GidType;
using fabric::verbs::IsIpv4;
using fabric::verbs::IsLinkLocal;
using fabric::verbs::IsLoopback;
using fabric::verbs::Port;
using fabric::verbs::PortChoice;

std::string KindOf(const Port& port, const Gid& gid) {
  if (!port.ethernet) return "InfiniBand";
  if (gid.is_foreign) return "of another network namespace";
  if (IsLoopback(gid.raw)) return "loopback";
  if (IsLinkLocal(gid.raw)) return "link-local, reaches this link only";
  return IsIpv4(gid.raw) ? "IPv4" : "global IPv6, which comes after IPv4";
}

std::string WhyNot(const Port& port, const Gid& gid, const PortChoice* choice) {
  if (!port.other_transport.empty()) {
    return port.other_transport + " is not supported";
  }
  if (!port.active) return "the port is down";
  if (port.ethernet && gid.type == GidType::kRoceV1) {
    return "RoCE v1 cannot be routed";
  }
  const std::string kind = KindOf(port, gid);
  if (choice == nullptr) return kind;
  const bool same = kind == KindOf(choice->port, choice->gid);
  return absl::StrCat(
      kind, same ? "; another of that kind was first, unless --fabric-listen "
                   "or the route to the servers leads here"
                 : "");
}

bool IsChosen(const Port& port, const Gid& gid, const PortChoice* choice) {
  return choice != nullptr && choice->port.device == port.device &&
         choice->port.number == port.number && choice->gid.index == gid.index;
}

void AddDoubts(const PortChoice& choice, const std::vector<Port>& ports,
               const fabric::VerbsOptions& options, Findings* findings) {
  if (const std::string doubt = DoubtAbout(choice, ports, options);
      !doubt.empty()) {
    findings->push_back({"choice of the port", Verdict::kNote, doubt,
                         "name the device with --verbs device=NAME"});
  }
  // Only a vendor's library could tell whether the service level has it.
  if (choice.port.ethernet) return;
  findings->push_back(
      {"order of WRITEs", Verdict::kNote,
       absl::StrCat("if service level ", options.service_level,
                    " has adaptive routing, the NIC may place WRITEs out of "
                    "order, and a flush may not cover them"),
       "use one without it (--verbs service-level=N), and no "
       "PCI_WR_ORDERING=1 in the firmware"});
}

// Opens the device, and sends itself a few requests.
void AddProbe(const PortChoice& choice, const fabric::VerbsOptions& options,
              bool required, Findings* findings) {
  const std::string what = choice.port.device + " in use";
  const Verdict bad = required ? Verdict::kProblem : Verdict::kNote;
  if (choice.gid.is_foreign) {
    findings->push_back(
        {what, bad,
         GidText(choice.gid.raw) +
             " is an address of another network namespace",
         "give the container a network interface of the NIC, or the host's "
         "network"});
  }
  const auto abilities = fabric::verbs::ProbeDevice(options);
  if (!abilities.ok()) {
    // Only a step on the open device fails with this code.
    const bool is_a_request = absl::IsUnavailable(abilities.status());
    findings->push_back(
        {what, bad, std::string(abilities.status().message()),
         is_a_request
             ? absl::StrCat("if the port is set up correctly, the driver of ",
                            choice.port.device,
                            " is at fault: use --fabric tcp, or a newer "
                            "rdma-core with Whale's package, since the archive "
                            "brings its own")
             : ""});
    return;
  }
  findings->push_back(
      {what, Verdict::kOk,
       "connects to itself; each kind of SEND, WRITE and READ works", ""});
  if (abilities->max_connections < options.max_connections) {
    findings->push_back(
        {what, Verdict::kNote,
         absl::StrCat("its queues allow ", abilities->max_connections,
                      " connections instead of ", options.max_connections),
         "for more, lower depth or credits (--verbs), or use verbs+tcp"});
  }
  if (!abilities->on_demand_paging.ok()) {
    findings->push_back({what, Verdict::kNote,
                         absl::StrCat("pools on fs-dax will not work: ",
                                      abilities->on_demand_paging.message()),
                         "for persistent memory, use device-dax"});
  }
}

}  // namespace

void AddChoice(const std::vector<Port>& ports,
               const fabric::VerbsOptions& options, bool required,
               Findings* findings) {
  const auto chosen = fabric::verbs::ChoosePort(ports, options);
  const PortChoice* choice = chosen.ok() ? &*chosen : nullptr;
  const bool told =
      !options.device.empty() || options.port != 0 || options.gid_index >= 0;
  for (const Port& port : ports) {
    for (const Gid& gid : port.gids) {
      const std::string what =
          absl::StrCat(port.device, " port ", port.number, " GID ", gid.index);
      const auto at =
          std::find_if(findings->begin(), findings->end(),
                       [&](const Finding& f) { return f.what == what; });
      if (at == findings->end()) continue;
      absl::StrAppend(
          &at->text, "; ", GidText(gid.raw),
          IsChosen(port, gid, choice)
              ? absl::StrCat(" is taken: ", told ? "as told, " : "",
                             KindOf(port, gid))
              : absl::StrCat(" is not: ", WhyNot(port, gid, choice)));
    }
  }
  if (choice != nullptr) {
    findings->push_back(
        {"fabric verbs", Verdict::kOk,
         "would take " + DescribeChoice(*choice, choice->port.mtu_bytes), ""});
    AddDoubts(*choice, ports, options, findings);
  } else {
    findings->push_back({"fabric verbs",
                         required ? Verdict::kProblem : Verdict::kNote,
                         std::string(chosen.status().message()), ""});
  }
}

void CheckChoice(const DoctorFlags& flags, Findings* findings) {
  const auto options = fabric::ParseVerbsOptions(flags.verbs);
  const auto ports = fabric::verbs::ListPorts();
  const bool required =
      flags.fabric.starts_with("verbs") || !flags.verbs.empty();
  if (kIsArm && (required || (ports.ok() && !ports->empty()))) {
    findings->push_back(
        {"servers on verbs", required ? Verdict::kProblem : Verdict::kNote,
         "are refused on arm64; only clients can use the NIC here",
         "give servers --fabric tcp"});
  }
  if (options.ok() && ports.ok()) {
    AddChoice(*ports, *options, required, findings);
    if (const auto choice = fabric::verbs::ChoosePort(*ports, *options);
        choice.ok()) {
      AddProbe(*choice, *options, required, findings);
    }
    return;
  }
  const absl::Status& failed = options.ok() ? ports.status() : options.status();
  findings->push_back({"fabric verbs",
                       required ? Verdict::kProblem : Verdict::kNote,
                       std::string(failed.message()), ""});
}

}  // namespace whale::tools
