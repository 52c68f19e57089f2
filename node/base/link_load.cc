#include "node/base/link_load.h"

#include <algorithm>

#include "node/base/read_message.h"
#include "proto/peer_messages.h"

namespace whale::node {

void LinkLoad::ReportToHost(int64_t now_ns) {
  // A worker that has only backups sleeps after its turns.
  constexpr uint64_t kMaxUnreportedBytes = 32 << 10;
  if (now_ns < report_at_ns_ &&
      totals_.backup_bytes - reported_.backup_bytes < kMaxUnreportedBytes) {
    return;
  }
  now_ns -= now_ns % primary::HostRoute::kReportNs;
  report_at_ns_ = now_ns + primary::HostRoute::kReportNs;
  host_route_->Report(reported_, totals_, now_ns);
  reported_ = totals_;
}

std::optional<wire::CopyPace> LinkLoad::MeasureCopyPace(
    const Counters& counters, int64_t now_ns) {
  const wire::CopyPace pace{
      .header = {.type = wire::PeerMessageType::kCopyPace},
      .sent_bytes_per_second = sent_rate_.Measure(
          counters.delivered_bytes + counters.chain_bytes, now_ns)};
  if (pace.sent_bytes_per_second > 0 && sent_rate_.Queues(now_ns)) {
    return pace;
  }
  return std::nullopt;
}

bool LinkLoad::TakeCopyPace(ServerId source, std::span<const std::byte> message,
                            int64_t now_ns) {
  wire::CopyPace pace{};
  if (!ReadMessage(message, &pace) ||
      pace.header.type != wire::PeerMessageType::kCopyPace) {
    return false;
  }
  copy_yields_[source].OnTold(pace.sent_bytes_per_second, now_ns);
  return true;
}

int64_t LinkLoad::YieldsUntilNs(ServerId source) const {
  const auto found = copy_yields_.find(source);
  return found == copy_yields_.end() ? 0 : found->second.next_ns();
}

void LinkLoad::ChargeCopy(uint64_t bytes, uint64_t bytes_per_second,
                          int64_t since_ns) {
  copy_at_ns_ = std::max(copy_at_ns_, since_ns) +
                static_cast<int64_t>(bytes * 1'000'000'000 / bytes_per_second);
}

}  // namespace whale::node
