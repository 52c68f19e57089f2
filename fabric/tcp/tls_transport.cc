#include "fabric/tcp/tls_transport.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace whale::fabric::tcp {
namespace {

// Not an array, which every thread of the program would pay for. The pointer
// outlives its owner, for use in later destructors.
std::byte* BufferOfThread() {
  static thread_local std::byte* buffer = nullptr;
  struct Owner {
    ~Owner() { delete[] std::exchange(buffer, nullptr); }
  };
  if (buffer == nullptr) {
    static thread_local Owner owner;
    buffer = new std::byte[TlsTransport::kMaxGatheredBytes];
  }
  return buffer;
}

}  // namespace

Moved TlsTransport::Read(std::span<std::byte> room) {
  if (is_drained()) return {.is_blocked = true};
  Moved moved;
  if (unread_.empty()) {
    // A further read probably leaves a rest, which EndReads would have to copy.
    if (!std::exchange(may_borrow_, false)) {
      buffer_ = std::make_unique_for_overwrite<std::byte[]>(kReadAheadBytes);
    }
    std::byte* const to = buffer_ != nullptr ? buffer_.get() : BufferOfThread();
    moved = socket_->Receive({to, kReadAheadBytes});
    unread_ = {to, moved.bytes};
    is_socket_empty_ = moved.is_blocked;
  }
  moved.bytes = std::min(room.size(), unread_.size());
  std::copy_n(unread_.begin(), moved.bytes, room.begin());
  unread_ = unread_.subspan(moved.bytes);
  if (unread_.empty()) buffer_.reset();
  moved.is_blocked = is_drained();
  return moved;
}

void TlsTransport::EndReads() {
  may_borrow_ = false;
  if (unread_.empty() || buffer_ != nullptr) return;
  buffer_ = std::make_unique_for_overwrite<std::byte[]>(unread_.size());
  std::copy_n(unread_.begin(), unread_.size(), buffer_.get());
  unread_ = {buffer_.get(), unread_.size()};
}

size_t TlsTransport::Write(std::span<const iovec> pieces) {
  if (!gathers_) return SendOrKeep(pieces);
  size_t bytes = 0;
  for (const iovec& piece : pieces) bytes += piece.iov_len;
  if (gathered_bytes_ + bytes > kMaxGatheredBytes) {
    EndWrites();
    return SendOrKeep(pieces);
  }
  for (const iovec& piece : pieces) {
    std::memcpy(BufferOfThread() + gathered_bytes_, piece.iov_base,
                piece.iov_len);
    gathered_bytes_ += piece.iov_len;
  }
  return bytes;
}

void TlsTransport::EndWrites() {
  gathers_ = false;
  if (gathered_bytes_ == 0) return;
  const iovec gathered{BufferOfThread(), std::exchange(gathered_bytes_, 0)};
  SendOrKeep(std::span(&gathered, 1));
}

size_t TlsTransport::SendOrKeep(std::span<const iovec> pieces) {
  size_t sent = unsent_.empty() ? socket_->Send(pieces).bytes : 0;
  size_t bytes = 0;
  for (const iovec& piece : pieces) {
    bytes += piece.iov_len;
    const size_t skipped = std::min(sent, piece.iov_len);
    sent -= skipped;
    if (skipped == piece.iov_len) continue;
    unsent_.append(static_cast<const char*>(piece.iov_base) + skipped,
                   piece.iov_len - skipped);
  }
  return bytes;
}

Moved TlsTransport::Flush() {
  while (!unsent_.empty()) {
    const iovec piece{unsent_.data(), unsent_.size()};
    const Moved moved = socket_->Send(std::span(&piece, 1));
    if (moved.is_blocked || moved.is_over) return moved;
    unsent_.erase(0, moved.bytes);
    if (unsent_.empty()) unsent_.shrink_to_fit();
  }
  return {};
}

}  // namespace whale::fabric::tcp
