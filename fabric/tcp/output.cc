#include "fabric/tcp/output.h"

#include <algorithm>
#include <utility>

#include "common/check.h"

namespace whale::fabric::tcp {

std::byte* Output::Reserve(size_t most_bytes) {
  WHALE_DCHECK(most_bytes <= BufferPool::kBufferBytes);
  if (chunks_.empty() ||
      BufferPool::kBufferBytes - chunks_.back().used < most_bytes) {
    Chunk& chunk = chunks_.push_back();
    chunk.buffer = pool_->Take();
    chunk.used = chunk.sent = 0;
  }
  reserved_ = true;
  return reserved();
}

void Output::Commit(size_t bytes) {
  reserved_ = false;
  if (bytes == 0) return;
  Chunk& chunk = chunks_.back();
  const std::byte* data = chunk.buffer.get() + chunk.used;
  chunk.used += bytes;
  copied_bytes_ += bytes;
  if (!pieces_.empty() && pieces_.back().is_copy &&
      pieces_.back().data + pieces_.back().bytes == data) {
    pieces_.back().bytes += bytes;
  } else {
    pieces_.push_back(Piece{data, bytes, true});
  }
}

void Output::Refer(const void* data, size_t bytes) {
  ++references_;
  pieces_.push_back(Piece{static_cast<const std::byte*>(data), bytes, false});
}

size_t Output::Gather(std::span<iovec> pieces) const {
  const size_t count = std::min(pieces.size(), pieces_.size());
  for (size_t i = 0; i < count; ++i) {
    pieces[i] = {const_cast<std::byte*>(pieces_[i].data), pieces_[i].bytes};
  }
  return count;
}

void Output::Consume(size_t bytes) {
  while (bytes > 0) {
    Piece& piece = pieces_.front();
    const size_t part = std::min(bytes, piece.bytes);
    if (piece.is_copy) {
      copied_bytes_ -= part;
      // Copies are sent in the order of their chunks. An open Reserve may have
      // kept a chunk that was sent before.
      if (chunks_.front().sent == chunks_.front().used) ReleaseSentChunks();
      chunks_.front().sent += part;
      ReleaseSentChunks();
    }
    piece.data += part;
    piece.bytes -= part;
    bytes -= part;
    if (piece.bytes > 0) break;
    sent_references_ += piece.is_copy ? 0 : 1;
    pieces_.pop_front();
  }
}

void Output::ReleaseSentChunks() {
  while (!chunks_.empty() && chunks_.front().sent == chunks_.front().used &&
         !(chunks_.size() == 1 && reserved_)) {
    pool_->Give(std::move(chunks_.front().buffer));
    chunks_.pop_front();
  }
}

void Output::Clear() {
  pieces_.clear();
  sent_references_ = references_;
  while (!chunks_.empty()) {
    pool_->Give(std::move(chunks_.front().buffer));
    chunks_.pop_front();
  }
  copied_bytes_ = 0;
  reserved_ = false;
}

}  // namespace whale::fabric::tcp
