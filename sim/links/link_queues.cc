#include "sim/links/link_queues.h"

#include <algorithm>
#include <utility>

namespace whale::sim {
namespace {

constexpr uint64_t kHeaderBytes = 40;
constexpr uint64_t kShortBytes = 256;
// A piece is what the link sends in this time, but at least a packet.
constexpr int64_t kPieceNs = 100 * kMicrosecond;
constexpr int64_t kPacketBytes = 1500;

}  // namespace

void LinkQueues::Transmit(uint32_t node, fabric::ConnectionId connection,
                          int64_t ready_ns, uint64_t payload_bytes,
                          OnLeaving on_leaving) {
  if (!options_.has_rate() || !IsServer(node)) return on_leaving(ready_ns);
  if (options_.takes_turns && ready_ns > world_->now_ns()) {
    return world_->At(ready_ns,
                      [=, this, on_leaving = std::move(on_leaving)]() mutable {
                        Transmit(node, connection, ready_ns, payload_bytes,
                                 std::move(on_leaving));
                      });
  }
  Link& link = links_[node];
  const uint64_t bytes = payload_bytes + kHeaderBytes;
  auto backlog =
      std::ranges::find(link.turns, connection, &Backlog::connection);
  if (backlog == link.turns.end()) {
    const bool is_short = payload_bytes <= kShortBytes;
    if (is_short || !options_.takes_turns) {
      Queue(link, ready_ns, bytes);
      return on_leaving(
          is_short ? std::min(link.free_ns, ready_ns + options_.queue_ns)
                   : link.free_ns);
    }
    backlog = link.turns.insert(backlog, {.connection = connection});
  }
  backlog->requests.push_back({bytes, std::move(on_leaving)});
  Refill(link);
}

bool LinkQueues::HasBacklog(uint32_t node,
                            fabric::ConnectionId connection) const {
  const auto link = links_.find(node);
  return link != links_.end() &&
         std::ranges::count(link->second.turns, connection,
                            &Backlog::connection) > 0;
}

void LinkQueues::Drop(uint32_t node, fabric::ConnectionId connection) {
  const auto link = links_.find(node);
  if (link == links_.end()) return;
  std::erase_if(link->second.turns, [&](const Backlog& backlog) {
    return backlog.connection == connection;
  });
}

int64_t LinkQueues::RateOf(const Link& link) const {
  return link.bytes_per_second > 0 ? link.bytes_per_second
                                   : options_.bytes_per_second;
}

void LinkQueues::Queue(Link& link, int64_t ready_ns, uint64_t bytes) const {
  link.sent_bytes += bytes;
  link.free_ns = std::max(link.free_ns, ready_ns) +
                 static_cast<int64_t>(bytes) * kSecond / RateOf(link);
}

void LinkQueues::Refill(Link& link) {
  const int64_t now_ns = world_->now_ns();
  const auto piece_bytes = static_cast<uint64_t>(
      std::max(kPacketBytes, RateOf(link) * kPieceNs / kSecond));
  while (!link.turns.empty() && link.free_ns < now_ns + options_.queue_ns) {
    std::deque<Request>& requests = link.turns.front().requests;
    for (uint64_t room = piece_bytes; room > 0 && !requests.empty();) {
      Request& request = requests.front();
      const uint64_t bytes = std::min(room, request.unqueued_bytes);
      Queue(link, now_ns, bytes);
      room -= bytes;
      request.unqueued_bytes -= bytes;
      if (request.unqueued_bytes > 0) break;
      request.on_leaving(link.free_ns);
      requests.pop_front();
    }
    if (requests.empty()) {
      link.turns.pop_front();
    } else {
      link.turns.splice(link.turns.end(), link.turns, link.turns.begin());
    }
  }
  if (link.turns.empty() || link.is_refill_planned) return;
  link.is_refill_planned = true;
  world_->At(link.free_ns - options_.queue_ns / 2, [this, &link] {
    link.is_refill_planned = false;
    Refill(link);
  });
}

}  // namespace whale::sim
