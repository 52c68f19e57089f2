#include "volume/vm/dirty_pages.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <memory>
#include <random>
#include <set>
#include <utility>

#include "volume/vm/write_watch.h"

namespace whale::vm::dirty_pages_test {
namespace {

// Enough for more runs than one scan returns.
constexpr uint64_t kPages = 4096;

std::unique_ptr<GuestMemory> NewMemory() {
  auto memory = GuestMemory::Create(kPages * kPageBytes, 16384).value();
  memory->page(7)[0] = 1;  // before anybody looks
  return memory;
}

void ExpectExactlyTheWrittenPages(const GuestMemory& memory,
                                  DirtyPages* dirty) {
  // NOLINTNEXTLINE(bugprone-random-generator-seed): repeatable
  std::mt19937 random(1);
  for (const int writes : {0, 1, 1500, 0, 30}) {
    std::set<uint64_t> written;
    for (int i = 0; i < writes; ++i) {
      const uint64_t page = i == 0 ? kPages - 1 : random() % kPages;
      ++memory.page(page)[random() % kPageBytes];
      written.insert(page);
    }
    EXPECT_EQ(dirty->Take().value(), PageList(written.begin(), written.end()));
  }
  // As the kernel writes for QEMU's disk.
  ASSERT_EQ(pread(memory.fd(), memory.page(0), 1,
                  static_cast<off_t>(memory.offset() + 7 * kPageBytes)),
            1);
  EXPECT_EQ(dirty->Take().value(), PageList{0});
}

TEST(DirtyPages, HashesFindTheWrittenPages) {
  const auto memory = NewMemory();
  ExpectExactlyTheWrittenPages(*memory, HashPages(*memory).get());
}

TEST(DirtyPages, TheKernelFindsTheWrittenPagesOrSaysThatItCannot) {
  const auto memory = NewMemory();
  EXPECT_TRUE(
      absl::IsUnimplemented(ScanPageTables(*memory, getpid()).status()));
  const FileDescriptor watch(WatchWrites(memory->page(0), memory->bytes()));
  const auto scan = ScanPageTables(*memory, getpid());
  ASSERT_EQ(scan.ok(), watch.valid()) << scan.status();
  if (scan.ok()) ExpectExactlyTheWrittenPages(*memory, scan->get());
}

TEST(GuestMemory, TheChecksumSeesContentsAndPlacesOnly) {
  const auto memory = NewMemory();
  const uint64_t checksum = memory->Checksum();
  memory->page(9)[0] = 0;
  EXPECT_EQ(memory->Checksum(), checksum);
  std::swap(memory->page(7)[0], memory->page(9)[0]);
  EXPECT_NE(memory->Checksum(), checksum);
  ASSERT_TRUE(memory->Clear().ok());
  EXPECT_EQ(memory->UsedPages(), PageList{});
}

}  // namespace
}  // namespace whale::vm::dirty_pages_test
