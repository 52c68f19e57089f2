// What servers answer: checked, matched with its attempt, turned into an
// outcome or another try.
#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/core_impl.h"
#include "client/statuses.h"
#include "common/integer_text.h"
#include "common/units.h"
#include "proto/request_traits.h"

namespace whale::client {
namespace {

using wire::RequestType;
using wire::Result;

// A shard is set up in less time than so many tries take. If a server still
// refuses, the shard may have moved to other servers.
constexpr uint32_t kTriesBeforeMap = 8;
// A server without room for a long put READs the next values instead. Puts wait
// for room in their turn then.
constexpr int64_t kLongPutPauseNs = 1'000'000'000;

// Whether this result is possible for a request of that type.
bool ResultFits(Result result, RequestType type) {
  switch (result) {
    case Result::kNotFound:
      return type == RequestType::kGet || type == RequestType::kReadLog ||
             wire::Is<wire::kWrites>(type);
    case Result::kCompareFailed:
    case Result::kTooLong:
    case Result::kWrongType:
      return wire::Is<wire::kWrites>(type);
    case Result::kNotANumber:
    case Result::kOverflow:
      return type == RequestType::kIncrement;
    case Result::kMoved:
      return type == RequestType::kGet || wire::Is<wire::kWrites>(type);
    case Result::kBufferTooSmall:
      return type == RequestType::kGet;
    default:
      return result <= Result::kForbidden;
  }
}

// Whether the message is as long as its header says and within the limits.
// `room_bytes`: the buffer that was granted.
bool LengthsFit(const wire::Reply& reply, size_t message_bytes,
                uint64_t room_bytes) {
  const size_t body = message_bytes - sizeof(reply);
  if (reply.result == Result::kBufferTooSmall) {
    return body == 0 && reply.value_bytes > 0 &&
           reply.value_bytes <= kMaxValueBytes;
  }
  if (reply.result != Result::kOk) return body == 0;
  if (!wire::Is<wire::kBodyReply>(reply.type)) {
    return body == reply.value_bytes && body <= 1 + kMaxOldValueBytes;
  }
  if (reply.value_bytes > kMaxValueBytes &&
      reply.type != RequestType::kReadLog) {
    return false;
  }
  return body == reply.value_bytes ||
         (body == 0 && reply.value_bytes <= room_bytes);
}

// Increments and appends are answered with a number.
bool IsAnswerToUpdate(const wire::Reply& reply, const fabric::Event& message) {
  return reply.result != Result::kOk ||
         ParseInteger(
             {reinterpret_cast<const char*>(message.data) + sizeof(reply),
              reply.value_bytes})
             .has_value();
}

}  // namespace

void Core::Impl::OnReply(Link* link, const fabric::Event& event) {
  if (event.length_bytes < sizeof(wire::Reply) ||
      link->state != Link::State::kReady) {
    LoseLink(link, "it sent a malformed reply");
    return;
  }
  wire::Reply reply;
  std::memcpy(&reply, event.data, sizeof(reply));
  Attempt* attempt = FindAttempt(link, reply.tag);
  if (attempt == nullptr) return;  // a second answer; the first one counted
  const uint64_t room_bytes =
      attempt->range == nullptr ? 0 : attempt->range->length_bytes;
  if (reply.type != attempt->type || !ResultFits(reply.result, reply.type) ||
      !LengthsFit(reply, event.length_bytes, room_bytes) ||
      (wire::Is<wire::kNumberReply>(reply.type) &&
       !IsAnswerToUpdate(reply, event))) {
    LoseLink(link, "it sent a malformed reply");
    return;
  }
  if (reply.type == RequestType::kList) [[unlikely]] {
    const auto result = TakeListReply(*attempt, event, reply.result);
    if (!result) return LoseLink(link, "it sent a malformed reply");
    reply.result = *result;
  }
  link->failures = 0;
  PendingOperation* operation = attempt->operation;
  if (operation == nullptr) {
    OnLateReply(attempt, reply);
    return;
  }
  if (wire::Is<wire::kBodyReply>(reply.type) && reply.result == Result::kOk) {
    const bool in_buffer =
        event.length_bytes == sizeof(reply) && reply.value_bytes > 0;
    const std::byte* value =
        in_buffer ? buffer_.Data(*attempt->range) : event.data + sizeof(reply);
    // Cheaper than assign, which allows for an overlap.
    operation->result.value.clear();
    operation->result.value.append(reinterpret_cast<const char*>(value),
                                   reply.value_bytes);
    if ((in_buffer || room_bytes > 0) && reply.type == RequestType::kGet &&
        event.length_bytes <= fabric::kMaxMessageBytes) {
      // A small value means that the next ones may well be small, too. After a
      // long message, the server may have no room for another.
      room_guess_bytes_ = in_buffer ? attempt->range->length_bytes : 0;
    }
  } else if (reply.result == Result::kOk && reply.value_bytes > 0) {
    operation->result.value.assign(
        reinterpret_cast<const char*>(event.data) + sizeof(reply),
        reply.value_bytes);
  }
  const uint64_t asked_epoch = attempt->epoch;
  const int64_t sent_ns = attempt->sent_ns;
  operation->attempt = nullptr;
  operation->stage = Stage::kFree;
  operation->failure.server = link->server;
  ReleaseAttempt(attempt);
  if (has_costly_packets_ &&
      LeavesHome(link, operation, &reply, asked_epoch, sent_ns)) {
    return;
  }
  OnAnswer(operation, reply, asked_epoch);
}

// Its operation has expired or was retried elsewhere.
void Core::Impl::OnLateReply(Attempt* attempt, const wire::Reply& reply) {
  if (attempt->type == RequestType::kShowTicket &&
      reply.result != Result::kOk) {
    attempt->link->shown_key = 0;  // again
  }
  if (attempt->link->abandoned.OnReply(reply.tag)) {
    attempt->link->queue.PushFront(attempt->link->held_writes);
  }
  ReleaseAttempt(attempt);
}

void Core::Impl::OnAnswer(PendingOperation* operation, const wire::Reply& reply,
                          uint64_t asked_epoch) {
  operation->failure.obstacle = Obstacle::kAnswered;
  operation->failure.result = reply.result;
  operation->failure.reason = static_cast<wire::Reason>(reply.detail);
  if (operation->is_internal) {
    OnInternalAnswer(operation, reply.result);
    return;
  }
  switch (reply.result) {
    case Result::kOk:
    case Result::kNotFound:
    case Result::kCompareFailed:
    case Result::kDataLoss:
    case Result::kNotANumber:
    case Result::kOverflow:
    case Result::kTooLong:
    case Result::kWrongType:
      // From an epoch that this request has left behind: it need not hold in
      // the epoch that was asked (protocol, section 9).
      if (reply.epoch < asked_epoch) {
        operation->in_doubt |= operation->is_write;
        operation->failure.result = Result::kWrongEpoch;
        operation->result.value.clear();
        OnWrongEpoch(operation);
      } else {
        OnOutcome(operation, reply);
      }
      break;
    case Result::kEpochEnded:
      operation->in_doubt |= operation->is_write;
      OnWrongEpoch(operation);
      break;
    case Result::kWrongEpoch:
      OnWrongEpoch(operation);
      break;
    case Result::kNotServing:
      if (operation->any_replica && !operation->to_primary &&
          operation->replica == 0) {
        operation->to_primary = true;
        Place(operation);
      } else {
        OnWrongEpoch(operation);
      }
      break;
    case Result::kUnavailable:
      if (operation->failure.reason == wire::Reason::kStarting &&
          operation->failures >= kTriesBeforeMap) {
        WantMap();
      }
      BackOff(operation);
      break;
    case Result::kResourceExhausted:
      OnResourceExhausted(operation);
      break;
    case Result::kBufferTooSmall:
      OnRoomNeeded(operation, reply);
      break;
    case Result::kUnknownSession:
      OnUnknownSession(operation);
      break;
    case Result::kMoved:
      OnMoved(operation);
      break;
    case Result::kInvalid:
      OnInvalid(operation);
      break;
    case Result::kForbidden:
      OnForbidden(operation);
      break;
  }
}

void Core::Impl::OnOutcome(PendingOperation* operation,
                           const wire::Reply& reply) {
  operation->result.version = reply.version;
  operation->result.typed = (reply.detail & wire::kFoundTyped) != 0;
  operation->result.watermark = reply.lsn;
  operation->result.lifetime_ms = reply.lifetime_ms;
  if (reply.lifetime_ms != 0) {
    operation->result.expires_ms = wire::ExpiresAtOf(reply);
  }
  switch (reply.result) {
    case Result::kOk:
      OnSuccess(operation, reply);
      break;
    case Result::kNotFound:
      operation->shard->seen_lsn =
          std::max(operation->shard->seen_lsn, reply.lsn);
      Finish(operation, NotFoundStatus());
      break;
    case Result::kCompareFailed:
    case Result::kNotANumber:
    case Result::kOverflow:
    case Result::kTooLong:
    case Result::kWrongType:
      operation->shard->seen_lsn =
          std::max(operation->shard->seen_lsn, reply.lsn);
      Finish(operation, NoEffectStatus(*operation, reply));
      break;
    default:
      Finish(operation, DataLossStatus(*operation));
  }
}

// An acknowledged write at LSN x is below every watermark from x + 1 on.
void Core::Impl::OnSuccess(PendingOperation* operation,
                           const wire::Reply& reply) {
  Shard& shard = *operation->shard;
  if (operation->type == RequestType::kWaitReplicated) {
    shard.replicated_lsn = std::max(shard.replicated_lsn, operation->argument);
  } else {
    shard.seen_lsn = std::max({shard.seen_lsn, reply.lsn, reply.version + 1});
  }
  if (operation->is_write) {
    operation->result.copies = reply.copies;
    shard.written_lsn = std::max(shard.written_lsn, reply.version + 1);
    if ((operation->flags & wire::kFullDurability) != 0) {
      shard.replicated_lsn = std::max(shard.replicated_lsn, reply.version + 1);
    }
  }
  Finish(operation, absl::OkStatus());
}

void Core::Impl::OnRoomNeeded(PendingOperation* operation,
                              const wire::Reply& reply) {
  if (operation->max_value_bytes != 0 &&
      reply.value_bytes > operation->max_value_bytes) {
    operation->result.version = reply.value_bytes;
    return Finish(operation, absl::OutOfRangeError(""));
  }
  if (reply.value_bytes > buffer_.capacity_bytes()) {
    Finish(operation, absl::ResourceExhaustedError(absl::StrCat(
                          "the value has ", reply.value_bytes,
                          " bytes and this client's buffer only ",
                          buffer_.capacity_bytes(), "; raise buffer_bytes")));
    return;
  }
  operation->room_bytes = reply.value_bytes;
  operation->room_is_guess = false;
  Place(operation);
}

// Either side may be the one that is behind: ask for a newer map, and ask the
// server again soon.
void Core::Impl::OnWrongEpoch(PendingOperation* operation) {
  WantMap();
  BackOff(operation);
}

// No attempt has had an effect in the old shard, so a write is in doubt no
// more. It gets a new number in the session of its new shard.
void Core::Impl::OnMoved(PendingOperation* operation) {
  operation->in_doubt = false;
  if (operation->number != 0) ReleaseNumber(operation);
  const absl::StatusOr<Shard*> shard = ShardOfKeys(*operation);
  if (!shard.ok()) return Finish(operation, shard.status());
  if (*shard == operation->shard) return OnWrongEpoch(operation);
  operation->shard = *shard;
  operation->failures = 0;
  operation->to_primary = false;
  Place(operation);
}

// Replicas that are behind catch up soon. Only deletes make room in a pool that
// is full of live data, so waiting for that is the caller's decision.
void Core::Impl::OnResourceExhausted(PendingOperation* operation) {
  const wire::Reason reason = operation->failure.reason;
  if (reason == wire::Reason::kQueueFull && operation->value_bytes > 0) {
    operation->link->long_puts_from_ns = now_ns_ + kLongPutPauseNs;
  }
  if ((reason != wire::Reason::kPoolFull &&
       reason != wire::Reason::kScanMemory) ||
      operation->in_doubt) {
    BackOff(operation);
    return;
  }
  Finish(operation, absl::ResourceExhaustedError(absl::StrCat(
                        "nothing happened: ", Describe(*operation))));
}

void Core::Impl::OnInvalid(PendingOperation* operation) {
  if (operation->in_doubt) {
    FinishInDoubt(operation);
    return;
  }
  Finish(operation, absl::InvalidArgumentError(absl::StrCat(
                        "server ", operation->failure.server,
                        " refused the request as malformed or over its "
                        "limits; use matching releases")));
}

void Core::Impl::OnForbidden(PendingOperation* operation) {
  if (operation->in_doubt) {
    FinishInDoubt(operation);
    return;
  }
  // The session belongs to another ticket, which this client had before.
  if (operation->number != 0 &&
      wire::ClientOf(operation->session) != ticket_.pass().ticket.holder) {
    OnUnknownSession(operation);
    return;
  }
  Finish(operation, absl::PermissionDeniedError(absl::StrCat(
                        "server ", operation->failure.server,
                        " says that this client's ticket does not permit the "
                        "request")));
}

void Core::Impl::FinishInDoubt(PendingOperation* operation) {
  Finish(operation, ExpiredStatus(*operation));
}

}  // namespace whale::client
