#include "node/health/link_deaths.h"

namespace whale::node {
namespace {

LinkVerdict VerdictAfter(int64_t lasted_ns, int64_t lease_ns) {
  if (lasted_ns >= lease_ns) return LinkVerdict::kFailed;
  return lasted_ns >= lease_ns / 2 ? LinkVerdict::kSuspected
                                   : LinkVerdict::kWorks;
}

}  // namespace

LinkVerdict FutileRedials::Judge(int64_t lease_ns, bool is_doubted) const {
  return deaths_ >= (is_doubted ? 1 : 2) ? VerdictAfter(futile_ns_, lease_ns)
                                         : LinkVerdict::kWorks;
}

void DeathSeries::OnDied(int64_t now_ns, int64_t lease_ns) {
  if (now_ns >= ends_ns_) first_ns_ = now_ns;
  last_ns_ = now_ns;
  ends_ns_ = now_ns + lease_ns / 2;
}

LinkVerdict DeathSeries::Judge(int64_t now_ns, int64_t lease_ns) const {
  return now_ns < ends_ns_ ? VerdictAfter(last_ns_ - first_ns_, lease_ns)
                           : LinkVerdict::kWorks;
}

}  // namespace whale::node
