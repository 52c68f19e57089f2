// From queue to fabric: credits, the client's buffer, the message itself.
#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "client/core_impl.h"
#include "common/planted_bug.h"
#include "proto/get_bundle.h"
#include "proto/long_messages.h"

namespace whale::client {
namespace {

// A tag is the attempt's index and a generation that never comes again.
constexpr int kIndexBits = 20;
constexpr size_t kMaxAttempts = size_t{1} << kIndexBits;

static_assert(sizeof(wire::Request) + kMaxKeyBytes + wire::kMaxLongValueBytes <=
              fabric::kMaxLongMessageBytes);

}  // namespace

uint64_t Core::Impl::TagOf(const Attempt& attempt) {
  return attempt.generation << kIndexBits | attempt.index;
}

void Core::Impl::PumpLinks() {
  for (const auto& link : links_) {
    if (!link->queue.empty()) PumpLink(link.get());
  }
  if (buffer_waits_.may_have_waiters()) [[unlikely]] {
    ServeBufferWaiters();
    for (const auto& link : links_) {
      if (!link->queue.empty()) PumpLink(link.get());
    }
  }
  if (unflushed_) fabric_->FlushMessages();
  unflushed_ = false;
}

void Core::Impl::PumpLink(Link* link) {
  if (link->state == Link::State::kIdle) {
    if (link->address.empty()) {
      Disperse(link);
    } else if (now_ns_ >= link->retry_at_ns && ticket_.exists()) {
      Connect(link);
    }
  }
  if (link->state != Link::State::kReady) return;
  link->send_queue_full = false;
  while (PendingOperation* operation = link->queue.Next()) {
    if (!link->abandoned.empty() && HoldsBack(link, operation)) continue;
    switch (Send(link, operation)) {
      case SendResult::kSent:
        break;
      case SendResult::kLinkBlocked:
        link->send_queue_full = true;
        return;
      case SendResult::kNoBuffer:
        buffer_waits_.Wait(operation);
        break;
    }
  }
}

void Core::Impl::ServeBufferWaiters() {
  buffer_waits_.Serve(now_ns_, [this](PendingOperation* operation) {
    if (operation->range == nullptr) return Finish(operation, buffer_.status());
    Unplace(operation);
    Place(operation);
  });
}

// Values that cannot be sent at present wait on the heap instead.
void Core::Impl::ReclaimBuffer() {
  for (PendingOperation* operation = deadlines_.front(); operation != nullptr;
       operation = deadlines_.Next(operation)) {
    if (operation->stage != Stage::kLink ||
        operation->link->state != Link::State::kReady) {
      buffer_waits_.Reclaim(operation, now_ns_);
    }
  }
}

// Whether the value travels in the request itself.
bool Core::Impl::FitsInline(size_t key_bytes, size_t value_bytes) const {
  return value_bytes <= options_.inline_value_max_bytes &&
         sizeof(wire::Request) + key_bytes + value_bytes <=
             fabric::kMaxMessageBytes;
}

// A READ of the value would cost two more packets.
bool Core::Impl::MayBeLongPut(size_t value_bytes) const {
  return has_costly_packets_ && value_bytes <= wire::kMaxLongValueBytes;
}

bool Core::Impl::IsLongPut(const PendingOperation& operation) const {
  const Link& link = *operation.link;
  return now_ns_ >= link.long_puts_from_ns &&
         (fabric_->HasRoomForLongMessage(link.connection) ||
          Planted("long-put-to-old-server"));
}

// Straight into the buffer when it is large and there is room.
void Core::Impl::StoreBytes(PendingOperation* operation, std::string_view key,
                            std::string_view expected, std::string_view value) {
  const size_t length = expected.size() + value.size();
  operation->value_bytes = static_cast<uint32_t>(length);
  if (!FitsInline(key.size(), length) && has_map_ && !MayBeLongPut(length))
      [[unlikely]] {
    Shard* shard =
        shards_[placement_.ShardOf(key, operation->key_hash).value()].get();
    if (shard->active) {
      operation->range = buffer_waits_.TryTake(shard->number, length, now_ns_);
    }
  }
  if (operation->range == nullptr) return operation->Keep(key, expected, value);
  operation->Keep(key, {}, {});
  auto* const out = reinterpret_cast<char*>(buffer_.Data(*operation->range));
  CopyBytes(value, CopyBytes(expected, out));
}

// What the request grants; the attempt's own hold on it.
Core::Impl::SendResult Core::Impl::PrepareBuffer(PendingOperation* operation,
                                                 BufferRange** range) {
  *range = nullptr;
  if (operation->range == nullptr) {
    if (operation->room_bytes == 0 &&
        (FitsInline(operation->key.size(), operation->value.size()) ||
         (MayBeLongPut(operation->value.size()) && IsLongPut(*operation)))) {
      return SendResult::kSent;
    }
    if (!buffer_waits_.TryGive(operation, now_ns_)) {
      if (!operation->room_is_guess) return SendResult::kNoBuffer;
      operation->room_bytes = 0;  // do without; the answer tells the size
      return SendResult::kSent;
    }
  }
  *range = operation->range;
  if (operation->room_bytes == 0) {
    buffer_.Hold(*range);
  } else {
    operation->range = nullptr;  // each attempt has its own space for a reply
  }
  return SendResult::kSent;
}

Core::Impl::SendResult Core::Impl::Send(Link* link,
                                        PendingOperation* operation) {
  if (free_attempts_.empty() && attempts_.size() >= kMaxAttempts) {
    return SendResult::kLinkBlocked;
  }
  if (operation->pieces != nullptr) return SendPieces(link, operation);
  if (operation->type == wire::RequestType::kList) [[unlikely]] {
    return SendList(link, operation);
  }
  // An older server would take the list of keys for one key.
  if ((link->features & wire::kServesBundles) == 0 &&
      wire::IsBundle(operation->type, operation->flags)) [[unlikely]] {
    bundler_.OnOldServer(now_ns_);
    Finish(operation, absl::OkStatus());  // without entries, so each goes alone
    return SendResult::kSent;
  }
  BufferRange* range = nullptr;
  const SendResult prepared = PrepareBuffer(operation, &range);
  if (prepared != SendResult::kSent) return prepared;
  const size_t size = sizeof(wire::Request) +
                      (range != nullptr ? sizeof(wire::BufferGrant) : 0) +
                      operation->key.size() + operation->value.size();
  std::byte* out = fabric_->BeginMessage(link->connection, size);
  if (out == nullptr) {
    if (range != nullptr) buffer_waits_.Release(range, now_ns_);
    return SendResult::kLinkBlocked;
  }
  const Attempt* attempt = BeginAttempt(link, operation, range);
  WriteMessage(*operation, TagOf(*attempt), range, out);
  fabric_->EndMessage(link->connection, size);
  return SendResult::kSent;
}

inline void Core::Impl::WriteMessage(const PendingOperation& operation,
                                     uint64_t tag, const BufferRange* range,
                                     std::byte* out) {
  wire::Request request = RequestOf(operation, tag);
  if (range != nullptr) request.flags |= wire::kHasBuffer;
  std::memcpy(out, &request, sizeof(request));
  out += sizeof(request);
  if (range != nullptr) {
    const uint64_t length = operation.range != nullptr ? operation.value_bytes
                                                       : range->length_bytes;
    const wire::BufferGrant grant = buffer_.MakeGrant(*range, length);
    std::memcpy(out, &grant, sizeof(grant));
    out += sizeof(grant);
  }
  std::copy_n(operation.key.data(),
              operation.key.size() + operation.value.size(),
              reinterpret_cast<char*>(out));
}

void Core::Impl::WriteListMessage(const PendingOperation& operation,
                                  uint64_t tag, std::byte* out) {
  WriteMessage(operation, tag, nullptr, out);
}

Attempt* Core::Impl::NewAttempt() {
  if (free_attempts_.empty()) {
    Attempt* attempt =
        attempts_.emplace_back(std::make_unique<Attempt>()).get();
    attempt->index = static_cast<uint32_t>(attempts_.size() - 1);
    attempt->generation = 1;
    return attempt;
  }
  Attempt* attempt = free_attempts_.back();
  free_attempts_.pop_back();
  return attempt;
}

// The server has answered or can do so no more.
void Core::Impl::ReleaseAttempt(Attempt* attempt) {
  attempt->link->queue.Refund(attempt->shard);
  AttemptList::Remove(attempt);
  BufferRange* range = std::exchange(attempt->range, nullptr);
  attempt->operation = nullptr;
  attempt->link = nullptr;
  ++attempt->generation;  // its tag is void
  free_attempts_.push_back(attempt);
  if (range != nullptr) buffer_waits_.Release(range, now_ns_);
}

// The operation no longer waits for this attempt; the server may still act on
// it.
void Core::Impl::DetachAttempt(PendingOperation* operation) {
  Attempt* attempt = std::exchange(operation->attempt, nullptr);
  attempt->operation = nullptr;
  operation->in_doubt |= operation->is_write;
  if (operation->is_write) NoteAbandoned(*operation, *attempt);
}

Attempt* Core::Impl::FindAttempt(Link* link, uint64_t tag) {
  const uint64_t index = tag & (kMaxAttempts - 1);
  if (index >= attempts_.size()) return nullptr;
  Attempt* attempt = attempts_[index].get();
  if (TagOf(*attempt) != tag || attempt->link != link) return nullptr;
  return attempt;
}

}  // namespace whale::client
