#include "sim/clocks/ttl_checker.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/check.h"

namespace whale::sim::clocks {
namespace {

// A backup whose server has a wrong clock goes by the last time record, which
// may be 250 ms older than the put. It looks for records every 100 ms.
constexpr int64_t kBackupLateNs = 400 * kMillisecond;

}  // namespace

void TtlChecker::EndFaults(int64_t now_ns) {
  for (Fault& fault : faults_) {
    fault.span.end_ns = std::min(fault.span.end_ns, now_ns);
  }
}

Shift TtlChecker::ShiftSince(int64_t time_ns) const {
  Shift sum;
  for (const Fault& fault : faults_) {
    if (fault.span.end_ns <= time_ns) continue;
    sum.early_ns += fault.shift.early_ns;
    sum.late_ns += fault.shift.late_ns;
  }
  return sum;
}

void TtlChecker::OnGet(Span get, bool is_found, bool at_primary, TtlKey* key) {
  WHALE_CHECK(get.begin_ns >= key->put.end_ns);
  const Shift shift = ShiftSince(key->put.begin_ns);
  const auto complain = [&](const char* what, int64_t age_ns) {
    Complain(absl::StrCat("key ", key->name, " with a TTL of ",
                          key->ttl_ns / kMillisecond, " ms ", what, " after ",
                          age_ns / kMillisecond, " ms"));
  };
  if (!is_found) {
    key->absent_at_ns = std::min(key->absent_at_ns, get.end_ns);
    const int64_t age_ns = get.end_ns - key->put.begin_ns;
    // Servers count in whole milliseconds.
    if (age_ns + kMillisecond + shift.early_ns < MinLifeNs(key->ttl_ns)) {
      complain("has ended", age_ns);
    }
    return;
  }
  const int64_t age_ns = get.begin_ns - key->put.end_ns;
  if (get.begin_ns >= key->absent_at_ns) complain("has returned", age_ns);
  const int64_t late_ns = shift.late_ns + (at_primary ? 0 : kBackupLateNs);
  if (age_ns > (key->ttl_ns + late_ns) / 100 * 101) {
    complain("is served", age_ns);
  }
}

}  // namespace whale::sim::clocks
