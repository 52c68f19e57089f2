#include "control/core/status/slew_status.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/status/host_loss.h"

namespace whale::control {

void WarnOfSlew(int32_t leader_ppm, proto::ClusterStatus* status) {
  constexpr int64_t kPpmPerPercent = 10'000;
  std::vector<std::string> owners;
  int64_t max_ppm = 0;
  const auto note = [&](const std::string& owner, int64_t ppm) {
    if (std::abs(ppm) <= kPpmPerPercent) return;
    owners.push_back(owner);
    max_ppm = std::max(max_ppm, std::abs(ppm));
  };
  note("the leading coordinator", leader_ppm);
  for (const auto& [id, report] : ReportsOfLiveServers(*status)) {
    note(absl::StrCat("server ", id), report->clock_slew_ppm());
  }
  if (owners.empty()) return;
  status->add_warnings(absl::StrCat(
      "a time service slews the clock of ", absl::StrJoin(owners, ", "),
      " by up to ", max_ppm / kPpmPerPercent, ".",
      max_ppm * 10 / kPpmPerPercent % 10,
      " %, so TTLs may end early or late; limit the rate, as by `maxslewrate "
      "1000` in chrony.conf"));
}

}  // namespace whale::control
