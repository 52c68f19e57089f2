// Blocks of a memory that its image on disk lacks, in groups that are written
// one after the other.
//
// A block is copied when its group is closed. So nothing that is stored in the
// memory later can reach the disk before the group has.
//
// Pure but for the memory. Thread-safety: none; peers may write to the memory
// meanwhile, and each aligned 8-byte word of a copy is old or new. Ownership:
// the memory outlives this.
#ifndef WHALE_PMEM_UNWRITTEN_BLOCKS_H_
#define WHALE_PMEM_UNWRITTEN_BLOCKS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <new>
#include <vector>

#include "pmem/background.h"

namespace whale::pmem {

// The page cache writes no less at once.
inline constexpr uint64_t kDiskBlockBytes = 4096;

// Aligns bytes so that disks can take them from where they are. Leaves new ones
// as they come.
template <typename Byte>
struct BlockAllocator {
  using value_type = Byte;
  static Byte* allocate(size_t bytes) {
    return static_cast<Byte*>(
        ::operator new (bytes, std::align_val_t{kDiskBlockBytes}));
  }
  static void deallocate(Byte* data, size_t) {
    ::operator delete (data, std::align_val_t{kDiskBlockBytes});
  }
  static void construct(Byte*) {}
  bool operator==(const BlockAllocator&) const = default;
};
using BlockBytes = std::vector<std::byte, BlockAllocator<std::byte>>;

// Copies of blocks that are written together, in any order.
struct BlockGroup {
  // Adjacent blocks.
  struct Run {
    uint64_t offset_bytes;  // in the memory, and in its image
    uint64_t length_bytes;
  };
  uint64_t number = 0;
  std::vector<Run> runs;
  // The runs' bytes, one run behind the other.
  BlockBytes bytes;
  std::array<uint64_t, kBackgroundKinds> background_bytes{};
};

class UnwrittenBlocks {
 public:
  // `block_bytes`: the disk writes so many whole or not at all. REQUIRES:
  // `length_bytes` is a multiple of it, and it is one of 8.
  UnwrittenBlocks(const std::byte* base, uint64_t length_bytes,
                  uint64_t block_bytes = kDiskBlockBytes);

  bool Contains(const void* data) const {
    return reinterpret_cast<uintptr_t>(data) -
               reinterpret_cast<uintptr_t>(base_) <
           length_bytes_;
  }
  // [data, data + length_bytes) has changed. REQUIRES: it lies in the memory.
  void Mark(const void* data, size_t length_bytes);
  // So many bytes of the group that still grows are background work.
  void CountBackground(Background kind, uint64_t bytes) {
    marked_background_[static_cast<size_t>(kind)] += bytes;
  }
  // Returns those of all groups that are not on the disk.
  uint64_t BacklogBytes(Background kind) const;

  // Closes the group of all that is marked. Returns the number of the group
  // with which all that was marked so far is written.
  uint64_t Close();
  // Returns that number, too. The group may still grow until it is written.
  uint64_t current() const {
    return marked_.empty() ? last_closed_ : last_closed_ + 1;
  }

  uint64_t last_closed() const { return last_closed_; }

  // Returns the next group to write, which is closed if it still grows.
  // Returns nullptr if nothing is unwritten, or if a group is being written.
  const BlockGroup* Take();
  // The group from Take() is on the disk. REQUIRES: there is such a group.
  void OnWritten();

  // All groups up to this number are on the disk.
  uint64_t written() const { return written_; }
  // The bytes of these groups, and of the pages of kDiskBlockBytes that each of
  // them touched.
  uint64_t written_bytes() const { return written_bytes_; }
  uint64_t page_bytes() const { return page_bytes_; }
  // Groups that are complete, and not on the disk.
  size_t closed_groups() const { return closed_.size(); }
  // Bytes of blocks that are not on the disk yet.
  uint64_t unwritten_bytes() const {
    return closed_bytes_ + marked_.size() * block_bytes_;
  }
  // Work in the background should wait for the disk. Each group costs a sync.
  bool has_too_many() const {
    constexpr size_t kMostGroups = 8;
    constexpr uint64_t kMostBytes = 32 << 20;
    return closed_groups() > kMostGroups || unwritten_bytes() > kMostBytes;
  }

 private:
  void Copy(BlockGroup* group);

  const std::byte* const base_;
  const uint64_t length_bytes_;
  const uint64_t block_bytes_;
  std::vector<uint32_t> marked_;     // blocks of the group that still grows
  std::vector<uint64_t> is_marked_;  // a bit for each block
  std::deque<std::unique_ptr<BlockGroup>> closed_;  // the oldest is written
  std::unique_ptr<BlockGroup> spare_;  // keeps its memory for the next group
  std::array<uint64_t, kBackgroundKinds> marked_background_{};
  uint64_t closed_bytes_ = 0;
  uint64_t last_closed_ = 0;
  uint64_t written_ = 0;
  uint64_t written_bytes_ = 0;
  uint64_t page_bytes_ = 0;
  bool is_writing_ = false;
};

}  // namespace whale::pmem

#endif  // WHALE_PMEM_UNWRITTEN_BLOCKS_H_
