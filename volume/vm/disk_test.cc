#include "volume/vm/disk.h"

#include <gtest/gtest.h>

#include <atomic>
#include <random>
#include <string>
#include <thread>

#include "volume/vm/fake_store.h"
#include "volume/vm/layout.h"

namespace whale::vm::disk_test {
namespace {

constexpr uint64_t kBytes = 5 * kPageBytes + 512;

TEST(Disk, ReadsAllWritesButStoresOnlyTheSealedOnes) {
  // NOLINTNEXTLINE(bugprone-random-generator-seed): repeatable
  std::mt19937 random(1);
  FakeStore store;
  Disk disk(&store, kBytes);
  std::string now(kBytes, '\0'), at_seal;
  const DiskChanges* sealed = nullptr;
  for (int step = 0; step < 2000; ++step) {
    const uint64_t offset = random() % kBytes;
    std::string bytes(1 + random() % (kBytes - offset),
                      static_cast<char>(step));
    if (random() % 6 == 0) {
      ASSERT_TRUE(disk.Zero(offset, bytes.size()).ok());
      now.replace(offset, bytes.size(), bytes.size(), '\0');
    } else if (random() % 3 == 0) {
      ASSERT_TRUE(disk.Write(offset, bytes).ok());
      now.replace(offset, bytes.size(), bytes);
    } else {
      ASSERT_TRUE(disk.Read(offset, bytes).ok());
      ASSERT_TRUE(bytes == now.substr(offset, bytes.size())) << step;
    }
    if (random() % 5 != 0) continue;
    if (sealed == nullptr) {
      sealed = disk.Seal().value();
      at_seal = now;
      continue;
    }
    if (random() % 4 == 0) {
      disk.Withdraw();
      sealed = nullptr;
      continue;
    }
    ASSERT_TRUE(sealed->WriteTo(&store).ok());
    ASSERT_TRUE(store.Commit().ok());
    disk.Unseal();
    sealed = nullptr;
    std::string stored(kBytes, '\0');
    ASSERT_TRUE(store.Read(Layout::kDisk, stored).ok());
    ASSERT_TRUE(stored == at_seal) << step;
  }
}

TEST(Disk, AFullDiskWaitsOnlyForACommit) {
  FakeStore store;
  Disk disk(&store, kBytes, kPageBytes);
  const std::string page(kPageBytes, 'p');
  ASSERT_TRUE(disk.Write(0, page).ok());
  EXPECT_TRUE(disk.IsFull());
  ASSERT_TRUE(disk.Write(kPageBytes, page).ok());  // QEMU may be stopping
  ASSERT_TRUE(disk.Seal().ok());

  std::atomic<bool> is_committed = false;
  std::thread guest([&] {
    EXPECT_TRUE(disk.Write(0, page).ok());
    EXPECT_TRUE(disk.Write(kPageBytes, page).ok());
    EXPECT_TRUE(is_committed);
  });
  while (!disk.IsFull()) std::this_thread::yield();
  is_committed = true;
  disk.Unseal();
  guest.join();
}

TEST(Disk, RefusesMoreThanATransactionTakesUntilTheCheckpoint) {
  FakeStore store;
  Disk disk(&store, kGiB, kPageBytes);
  ASSERT_TRUE(disk.Zero(0, kGiB).ok());
  EXPECT_FALSE(disk.IsFull());
  ASSERT_TRUE(disk.Write(0, std::string(10 * kPageBytes, 'p')).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(disk.Write(kMiB, "q")));
  EXPECT_EQ(disk.Seal().value()->pages.size(), 10U);
  EXPECT_TRUE(disk.Write(kMiB, "q").ok());
}

TEST(Disk, NoCheckpointHasAGuestThatSawAnError) {
  FakeStore store;
  Disk disk(&store, kBytes);
  store.FailAfter(0);
  std::string bytes(512, '\0');
  EXPECT_FALSE(disk.Read(0, bytes).ok());
  store.Reopen();
  EXPECT_TRUE(absl::IsAborted(disk.Seal().status()));
}

}  // namespace
}  // namespace whale::vm::disk_test
