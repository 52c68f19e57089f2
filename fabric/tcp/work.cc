// Posting: requests and messages of this end become frames.
#include <cstring>

#include "common/check.h"
#include "fabric/tcp/fabric_impl.h"

namespace whale::fabric::tcp {
namespace {

// Copying as much costs less than another piece for the kernel to gather.
constexpr uint32_t kMostCopiedBytes = 2048;
// Copies that may wait for the peer: memory that it can make this end hold.
constexpr size_t kMostWaitingBytes = 256 * 1024;
// So many bytes of messages leave before the turn ends, so that the peer works
// on them meanwhile.
constexpr size_t kEarlyBytes = 16 * 1024;

static_assert(sizeof(FrameHeader) + kMaxLongMessageBytes <=
              BufferPool::kBufferBytes);

bool IsWrite(const WorkRequest& request) {
  return request.opcode == Opcode::kWrite ||
         request.opcode == Opcode::kWriteWithImm ||
         request.opcode == Opcode::kAppend;
}

FrameKind KindOf(Opcode opcode) {
  switch (opcode) {
    case Opcode::kWrite:
      return FrameKind::kWrite;
    case Opcode::kWriteWithImm:
      return FrameKind::kWriteWithImm;
    case Opcode::kRead:
      return FrameKind::kRead;
    case Opcode::kAppend:
      return FrameKind::kAppend;
    case Opcode::kRemoteFlush:
      break;
  }
  return FrameKind::kFlush;
}

}  // namespace

size_t TcpFabric::FreeSlots(ConnectionId connection) const {
  const Connection* c = FindOpen(connection);
  return c == nullptr ? 0 : options_.send_queue_depth - c->used_slots;
}

PostResult TcpFabric::Post(ConnectionId connection,
                           std::span<const WorkRequest> requests) {
  Connection* c = FindOpen(connection);
  if (c == nullptr) return PostResult::kClosed;
  if (requests.size() > options_.send_queue_depth - c->used_slots) {
    return PostResult::kQueueFull;
  }
  if (requests.empty()) return PostResult::kOk;
  ++traffic_.batches;
  c->has_batch = true;
  c->used_slots += static_cast<uint32_t>(requests.size());
  // Where the answer to a WRITE proves enough, a flush needs no frame: the
  // answer to the frame before completes the flush, too.
  const auto rides = [&](size_t i) {
    return i > 0 && i < requests.size() && !c->peer_needs_flush &&
           requests[i].opcode == Opcode::kRemoteFlush;
  };
  for (size_t i = 0; i < requests.size(); ++i) {
    // Completions keep their order, and only an answer completes unsignaled
    // work.
    const bool is_done_if_sent =
        requests[i].only_frees_source && requests[i].signaled &&
        requests[i].opcode == Opcode::kWrite && requests[i].length_bytes > 0 &&
        (c->sent.empty() || c->sent.back().signaled);
    bool asks_for_answer = requests[i].signaled && !is_done_if_sent;
    for (size_t next = i + 1; rides(next); ++next) {
      asks_for_answer |= requests[next].signaled;
    }
    Append(*c, requests[i], !rides(i), asks_for_answer);
    if (is_done_if_sent && !c->has_wrong) {
      c->sent.back().is_done_if_sent = true;
      c->sent.back().references = c->output.references();
    }
  }
  MarkUnsent(*c);  // shares a system call with what follows in this turn
  return PostResult::kOk;
}

bool TcpFabric::LocalMemoryIsFine(const WorkRequest& request) const {
  const uint32_t length = request.length_bytes;
  switch (request.opcode) {
    case Opcode::kWrite:
    case Opcode::kWriteWithImm:
    case Opcode::kAppend:
      if (request.inline_data) return length <= kMaxInlineBytes;
      return length == 0 || regions_.Covers(request.local, length);
    case Opcode::kRead:
      return !request.inline_data &&
             (length == 0 || regions_.Covers(request.local, length));
    case Opcode::kRemoteFlush:
      return true;
  }
  return false;
}

void TcpFabric::Append(Connection& c, const WorkRequest& request,
                       bool needs_frame, bool asks_for_answer) {
  const bool is_wrong = !LocalMemoryIsFine(request);
  const bool brings_bytes = request.opcode == Opcode::kRead;
  const bool is_sent = needs_frame && !c.has_wrong;
  if (is_sent) ++c.posted;
  c.sent.push_back(
      {.cookie = request.cookie,
       .local = static_cast<std::byte*>(request.local),
       .length_bytes = brings_bytes && !is_wrong ? request.length_bytes : 0,
       .number = c.posted,
       .opcode = request.opcode,
       .signaled = request.signaled,
       .is_wrong = is_wrong});
  if (!is_sent) return;
  if (is_wrong) {
    // A WRITE of nothing takes its place. The answer to that says that all
    // before it are done, and then it fails.
    c.has_wrong = true;
    AppendFrame(c, {.kind = FrameKind::kWrite, .flags = kAsksForAnswer}, {});
    return;
  }
  const FrameHeader header{
      .kind = KindOf(request.opcode),
      .flags = static_cast<uint8_t>((asks_for_answer ? kAsksForAnswer : 0) |
                                    (c.trusted ? kSenderTrusts : 0)),
      .length_bytes = request.length_bytes,
      .immediate = request.immediate,
      .key = request.remote_key,
      .address = request.remote_address};
  if (!IsWrite(request)) {
    AppendFrame(c, header, {});
  } else if (request.inline_data ||
             (request.length_bytes <= kMostCopiedBytes &&
              c.output.copied_bytes() < kMostWaitingBytes)) {
    AppendFrame(
        c, header,
        {static_cast<const std::byte*>(request.local), request.length_bytes});
  } else {
    AppendFrame(c, header, {});
    c.output.Refer(request.local, request.length_bytes);
  }
}

void TcpFabric::AppendFrame(Connection& c, const FrameHeader& header,
                            std::span<const std::byte> payload) {
  const size_t bytes = sizeof(header) + payload.size();
  std::byte* to = c.output.Reserve(bytes);
  std::memcpy(to, &header, sizeof(header));
  if (!payload.empty()) {
    std::memcpy(to + sizeof(header), payload.data(), payload.size());
  }
  c.output.Commit(bytes);
}

std::byte* TcpFabric::BeginMessage(ConnectionId connection,
                                   size_t length_bytes) {
  Connection* c = FindOpen(connection);
  if (c == nullptr) return nullptr;
  WHALE_CHECK(length_bytes <=
              (c->has_long_messages ? kMaxLongMessageBytes : kMaxMessageBytes));
  if (c->output.copied_bytes() >= kEarlyBytes) {
    Transmit(*c);
    if (c->state != State::kOpen ||
        c->output.copied_bytes() >= kMostWaitingBytes) {
      return nullptr;
    }
  }
  return c->output.Reserve(sizeof(FrameHeader) + length_bytes) +
         sizeof(FrameHeader);
}

void TcpFabric::EndMessage(ConnectionId connection, size_t length_bytes) {
  Connection* c = FindOpen(connection);
  if (c == nullptr) return;
  if (c->has_wrong) return c->output.Commit(0);  // lost with the connection
  const FrameHeader header{.kind = FrameKind::kMessage,
                           .length_bytes = static_cast<uint32_t>(length_bytes)};
  std::memcpy(c->output.reserved(), &header, sizeof(header));
  c->output.Commit(sizeof(header) + length_bytes);
  if (listeners_.empty()) SetUnanswered(*c, c->unanswered + 1);
  MarkUnsent(*c);
}

bool TcpFabric::AllowLongMessages(ConnectionId connection) {
  Connection* const c = Find(connection);
  if (c != nullptr) c->has_long_messages = true;
  return c != nullptr;
}

// Half of what may wait is left to short messages, which have no other way.
bool TcpFabric::HasRoomForLongMessage(ConnectionId connection) const {
  const Connection* const c = FindOpen(connection);
  return c != nullptr && c->has_long_messages && !c->is_blocked &&
         c->output.copied_bytes() < kMostWaitingBytes / 2 && !IsShortOfMemory();
}

}  // namespace whale::fabric::tcp
