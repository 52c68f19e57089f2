#include "volume/vm/image.h"

#include <gtest/gtest.h>

#include <cstring>
#include <memory>
#include <random>
#include <string>
#include <utility>

#include "volume/vm/fake_store.h"

namespace whale::vm::image_test {
namespace {

constexpr uint64_t kPages = 24;
constexpr uint64_t kMaxPages = 4;  // of memory in a transaction
constexpr uint64_t kDiskPages = 3;

struct State {
  std::string memory = std::string(kPages * kPageBytes, '\0');
  std::string devices;
  std::string disk = std::string(kDiskPages * kPageBytes, '\0');
  bool operator==(const State&) const = default;
};

Image OpenImage(FakeStore* store) {
  return Image::Open(store, kMaxPages * kPageBytes).value();
}

void Format(FakeStore* store) {
  const GuestHeader header{.memory_bytes = kPages * kPageBytes,
                           .disk_bytes = kDiskPages * kPageBytes};
  ASSERT_TRUE(store->Write(0, header.bytes()).ok() && store->Commit().ok());
}

State Resume(FakeStore* store) {
  State state;
  Image image = OpenImage(store);
  const auto memory = GuestMemory::Create(kPages * kPageBytes, 0).value();
  EXPECT_TRUE(
      image
          .LoadMemory(memory.get(),
                      [](uint64_t, uint64_t) { return absl::OkStatus(); })
          .ok());
  state.memory.assign(memory->page(0), memory->bytes());
  state.devices = image.devices();
  EXPECT_TRUE(store->Read(Layout::kDisk, state.disk).ok());
  return state;
}

// Lets the guest run, and returns what it has changed.
Checkpoint Change(std::mt19937& random, State* state, DiskChanges* disk) {
  Checkpoint checkpoint{.disk = disk};
  const auto byte = [&] { return static_cast<char>(random() % 4); };
  const uint64_t disk_page = random() % kDiskPages;
  disk->pages[disk_page].fill(byte());
  state->disk.replace(disk_page * kPageBytes, kPageBytes,
                      disk->pages[disk_page].data(), kPageBytes);
  if (random() % 10 == 0) {  // it powers off
    *state = {.disk = state->disk};
    return checkpoint;
  }
  const uint64_t one_in = 1 + random() % 8;
  for (uint64_t page = 0; page < kPages; ++page) {
    if (random() % one_in != 0) continue;
    char* const bytes = &state->memory[page * kPageBytes];
    std::memset(bytes, byte(), kPageBytes);
    checkpoint.pages.push_back({page, bytes});
  }
  state->devices.resize(1 + random() % (3 * kPageBytes), byte());
  state->devices[random() % state->devices.size()] = byte();
  checkpoint.devices = state->devices;
  return checkpoint;
}

TEST(Image, ResumesWithAllOfACheckpointOrNothingOfIt) {
  // NOLINTNEXTLINE(bugprone-random-generator-seed): repeatable
  std::mt19937 random(1);
  FakeStore store;
  Format(&store);
  State acknowledged;
  int kept = 0, lost = 0;
  for (int life = 0; life < 400; ++life) {
    Image image = OpenImage(&store);
    store.FailAfter(random() % 60);
    State next = acknowledged;
    for (;; acknowledged = next) {
      DiskChanges disk;
      if (!image.Commit(Change(random, &next, &disk)).ok()) break;
    }
    store.Reopen();
    const State found = Resume(&store);
    ASSERT_TRUE(found == acknowledged || found == next) << "life " << life;
    ++(found == acknowledged ? lost : kept);
    acknowledged = found;
  }
  EXPECT_GT(kept, 0);
  EXPECT_GT(lost, 0);
  // Beside memory: 3 pages of devices, 1 of the disk, table and header.
  EXPECT_LE(store.max_transaction_bytes, (kMaxPages + 5) * kPageBytes);
}

TEST(Image, WritesNeitherZerosNorDevicesThatAreUnchanged) {
  FakeStore store;
  Format(&store);
  Image image = OpenImage(&store);
  const DiskChanges disk;
  const std::string devices(10 * kPageBytes, 'd');
  const std::string zeros(kPageBytes, '\0'), ones(kPageBytes, '\1');
  ASSERT_TRUE(
      image
          .Commit(
              {.pages = {{1, ones.data()}}, .devices = devices, .disk = &disk})
          .ok());
  EXPECT_EQ(image
                .Commit({.pages = {{0, zeros.data()}, {1, ones.data()}},
                         .is_in_place = true,
                         .devices = devices,
                         .disk = &disk})
                .value(),
            kPageBytes + sizeof(GuestHeader));
  EXPECT_EQ(store.in_place_bytes, kPageBytes);
}

TEST(Image, RefusesDevicesThatDoNotFitAndAForeignHeader) {
  FakeStore store;
  EXPECT_TRUE(absl::IsDataLoss(Image::Open(&store).status()));
  Format(&store);
  EXPECT_TRUE(absl::IsInvalidArgument(
      OpenImage(&store)
          .Commit({.devices = std::string(Layout::kMaxDeviceBytes + 1, 'd')})
          .status()));
}

// Volumes of earlier releases must open.
TEST(Layout, IsFixed) {
  const GuestHeader header{.memory_bytes = 128 * kMiB, .disk_bytes = 512};
  EXPECT_EQ(header.bytes().substr(0, 9), "whale-vm\1");
  EXPECT_EQ(header.bytes().size(), 56U);
  const Layout layout(header);
  EXPECT_EQ(layout.table, 2 * kMiB);
  EXPECT_EQ(layout.devices, 3 * kMiB);
  EXPECT_EQ(layout.OffsetOf(1, Slot::kA), 67 * kMiB + 4096);
  EXPECT_EQ(layout.OffsetOf(0, Slot::kB), 195 * kMiB);
}

}  // namespace
}  // namespace whale::vm::image_test
