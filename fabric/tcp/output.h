// Bytes that wait to be sent, in order: copies, and references to memory that
// the caller keeps unchanged until they are sent.
//
// Thread-safety: none. Ownership: borrows the pool, and what Refer names.
#ifndef WHALE_FABRIC_TCP_OUTPUT_H_
#define WHALE_FABRIC_TCP_OUTPUT_H_

#include <sys/uio.h>

#include <cstddef>
#include <span>

#include "common/ring_queue.h"
#include "fabric/tcp/buffers.h"

namespace whale::fabric::tcp {

class Output {
 public:
  explicit Output(BufferPool* pool) : pool_(pool) {}

  bool empty() const { return pieces_.empty(); }
  // Bytes in buffers, not counting references.
  size_t copied_bytes() const { return copied_bytes_; }
  // References ever made, and those of them that are sent.
  uint32_t references() const { return references_; }
  uint32_t sent_references() const { return sent_references_; }

  // Returns room for one copy, at most a buffer. One at a time; it is valid
  // until Commit, or until the next Reserve.
  std::byte* Reserve(size_t most_bytes);
  // The room that Reserve returned last.
  std::byte* reserved() const {
    return chunks_.back().buffer.get() + chunks_.back().used;
  }
  // Appends the first `bytes` of that; 0: drops it.
  void Commit(size_t bytes);
  void Refer(const void* data, size_t bytes);

  // Fills in what comes first, and returns how many pieces.
  size_t Gather(std::span<iovec> pieces) const;
  // Removes the first `bytes`.
  void Consume(size_t bytes);
  void Clear();

 private:
  struct Piece {
    const std::byte* data = nullptr;
    size_t bytes = 0;
    bool is_copy = false;
  };
  struct Chunk {
    Buffer buffer;
    size_t used = 0;
    size_t sent = 0;
  };

  void ReleaseSentChunks();

  BufferPool* pool_;
  RingQueue<Piece> pieces_{8};
  RingQueue<Chunk> chunks_{2};
  size_t copied_bytes_ = 0;
  uint32_t references_ = 0;
  uint32_t sent_references_ = 0;
  bool reserved_ = false;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_OUTPUT_H_
