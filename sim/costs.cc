#include "sim/costs.h"

#include <utility>

namespace whale::sim {
namespace {

constexpr int64_t kPsPerNs = 1000;

int64_t TransferPs(uint64_t bytes, int64_t bytes_per_us) {
  return static_cast<int64_t>(bytes) * 1'000'000 / bytes_per_us;
}

}  // namespace

// The backlog counts from the world's time. If it counted from `ready_ns`, a
// busy thread would block the link for those that send before it.
int64_t Host::Transmit(int64_t ready_ns, uint64_t payload_bytes) {
  const int64_t ps = TransferPs(payload_bytes + costs_->packet_header_bytes,
                                costs_->link_bytes_per_us);
  link_free_ps_ = std::max(link_free_ps_, now_ns() * kPsPerNs) + ps;
  return std::max(ready_ns * kPsPerNs + ps, link_free_ps_) / kPsPerNs;
}

int64_t Host::DurableAt() {
  const uint64_t bytes =
      media_.media_bytes() - std::exchange(queued_bytes_, media_.media_bytes());
  media_free_ps_ = std::max(media_free_ps_, now_ns() * kPsPerNs) +
                   TransferPs(bytes, costs_->media_bytes_per_us);
  return std::max(now_ns(), media_free_ps_ / kPsPerNs - costs_->media_queue_ns);
}

void Cpu::Charge(int64_t ns) {
  if (!is_client_) free_at_ns_ = free_at_ns() + ns;
}

// A run of flushes is one READ, as on verbs.
void Cpu::OnPost(std::span<const fabric::WorkRequest> requests) {
  if (requests.empty()) return;
  Charge(host_->costs().post_ns);
  for (size_t i = 1; i < requests.size(); ++i) {
    if (requests[i].opcode != fabric::Opcode::kRemoteFlush ||
        requests[i - 1].opcode != fabric::Opcode::kRemoteFlush) {
      Charge(host_->costs().further_request_ns);
    }
  }
}

void Cpu::OnSend(bool to_client) {
  Charge(to_client ? host_->costs().reply_ns : host_->costs().post_ns);
}

// A message of the max size is a part of a longer one, which is handled once.
void Cpu::OnEvent(const fabric::Event& event, bool from_client) {
  const Costs& costs = host_->costs();
  const bool is_handled = event.kind == fabric::EventKind::kReceivedImm ||
                          (event.kind == fabric::EventKind::kReceived &&
                           event.length_bytes < fabric::kMaxMessageBytes);
  if (!is_handled) return Charge(costs.poll_ns);
  Charge(from_client ? costs.request_ns : costs.message_ns);
}

void Cpu::OnApplied(uint64_t records) {
  Charge(static_cast<int64_t>(records) * host_->costs().apply_ns);
}

void Cpu::OnWriteBack() {
  has_written_back_ = true;
  Charge(host_->costs().write_back_ns);
}

void Cpu::OnFence() {
  if (!std::exchange(has_written_back_, false)) return;
  free_at_ns_ = std::max(free_at_ns_, host_->DurableAt());
  Charge(host_->costs().fence_ns);
}

}  // namespace whale::sim
