// Pool files on file systems and kernels that lack something, and beside people
// who delete or move them.
#include <dlfcn.h>
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <liburing.h>
#include <linux/magic.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/file_extents.h"
#include "common/units.h"
#include "pmem/abandoned_memory.h"
#include "pmem/direct_writer.h"
#include "pmem/disk_image.h"
#include "pmem/lost_file.h"
#include "pmem/pool_file.h"

namespace whale::pmem::surroundings_test {

// These three replace the libraries' functions in this program.
bool lacks_rename_flags = false;
int ring_error = 0;  // of each write; 0: none
// As on XFS, no longer range can be allocated, even if it has its blocks.
off_t free_bytes = INT64_MAX;

extern "C" int posix_fallocate(int fd, off_t offset, off_t len) {
  static const auto real = reinterpret_cast<int (*)(int, off_t, off_t)>(
      dlsym(RTLD_NEXT, "posix_fallocate"));
  return len > free_bytes && IsOnDisk(fd) ? ENOSPC : real(fd, offset, len);
}

extern "C" int renameat2(int oldfd, const char* old, int newfd, const char* to,
                         unsigned flags) noexcept {
  if (lacks_rename_flags && flags != 0) {
    errno = EINVAL;
    return -1;
  }
  return static_cast<int>(syscall(SYS_renameat2, oldfd, old, newfd, to, flags));
}

extern "C" int io_uring_submit_and_wait(io_uring* ring, unsigned wait_nr) {
  static const auto real = reinterpret_cast<int (*)(io_uring*, unsigned)>(
      dlsym(RTLD_NEXT, "io_uring_submit_and_wait"));
  if (ring_error == 0) return real(ring, wait_nr);
  for (unsigned i = ring->sq.sqe_head; i != ring->sq.sqe_tail; ++i) {
    io_uring_sqe& request = ring->sq.sqes[i & *ring->sq.kring_mask];
    const uint64_t user_data = request.user_data;
    io_uring_prep_nop(&request);
    request.user_data = user_data;
  }
  const int submitted = real(ring, ring->sq.sqe_tail - ring->sq.sqe_head);
  for (unsigned i = *ring->cq.khead; i != *ring->cq.ktail; ++i) {
    ring->cq.cqes[i & *ring->cq.kring_mask].res = -ring_error;
  }
  return submitted;
}

namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Kind = FilePlace::Kind;
namespace fs = std::filesystem;

// The working directory is on a disk more often than the temporary one.
class PoolOnDisk : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = fs::current_path() / "whale_disk_XXXXXX";
    top_ = mkdtemp(pattern.data());
    fs::create_directory(top_ + "/server");
    fs::create_directory(memories_ = top_ + "/memories");
    path_ = top_ + "/server/pool";
    const FileDescriptor top(open(top_.c_str(), O_RDONLY | O_CLOEXEC));
    if (!IsOnDisk(top.get())) GTEST_SKIP() << "needs a directory on a disk";
  }
  ~PoolOnDisk() override {
    lacks_rename_flags = false;
    ring_error = 0;
    free_bytes = INT64_MAX;
    fs::remove_all(top_);
  }

  std::unique_ptr<PoolFile> Create(DomainKind domain,
                                   const PoolFileOptions& options = {},
                                   uint64_t bytes = kMiB) {
    auto file = PoolFile::Create(path_, bytes, domain, options);
    EXPECT_TRUE(file.ok()) << file.status();
    return file.ok() ? *std::move(file) : nullptr;
  }
  static absl::Status Store(PoolFile& file, char byte) {
    std::memset(file.base(), byte, 8);
    return file.domain().Await(file.domain().Persist(file.base(), 8));
  }
  static char FirstByteOf(const std::string& path) {
    const auto file = PoolFile::Open(path);
    EXPECT_TRUE(file.ok()) << file.status();
    return file.ok() ? static_cast<char>((*file)->base()[0]) : '\0';
  }

  // Leaves what a crash with an interval leaves, with the memory in
  // `memories_`, where no other process looks. Returns the memory's path.
  std::string Crash() {
    const auto file =
        Create(DomainKind::kDisk, {.interval = std::chrono::seconds(1)});
    const fs::path memory = file->memory_path();
    const fs::path moved = memories_ / memory.filename();
    fs::copy_file(memory, moved);
    fs::remove(memory);
    return moved;
  }
  // Returns true if this process may ask whether a file still exists.
  bool CanProveDeletion() {
    alignas(file_handle) char bytes[sizeof(file_handle) + MAX_HANDLE_SZ] = {};
    auto* const handle = reinterpret_cast<file_handle*>(bytes);
    handle->handle_bytes = MAX_HANDLE_SZ;
    const FileDescriptor top(open(top_.c_str(), O_RDONLY | O_CLOEXEC));
    struct statfs kind {};
    int mount = 0;
    return fstatfs(top.get(), &kind) == 0 && kind.f_type == EXT4_SUPER_MAGIC &&
           name_to_handle_at(top.get(), "", handle, &mount, AT_EMPTY_PATH) ==
               0 &&
           FileDescriptor(open_by_handle_at(top.get(), handle, O_PATH)).valid();
  }

  std::string top_;
  std::string memories_;
  std::string path_;
};

TEST_F(PoolOnDisk, IsCreatedWhereRenameHasNoFlags) {
  lacks_rename_flags = true;
  ASSERT_NE(Create(DomainKind::kShm), nullptr);
  EXPECT_EQ(fs::hard_link_count(path_), 1u);
  const TemporaryFile other = CreateTemporary(path_).value();
  EXPECT_TRUE(absl::IsAlreadyExists(Publish(other, path_)));
  EXPECT_GT(fs::file_size(path_), kMiB);
}

TEST_F(PoolOnDisk, OpensOnAFullFileSystem) {
  // In the domain shm, most blocks are allocated but were never written.
  for (const DomainKind domain : {DomainKind::kDisk, DomainKind::kShm}) {
    free_bytes = INT64_MAX;
    fs::remove(path_);
    ASSERT_TRUE(Store(*Create(domain), 'a').ok());
    free_bytes = 0;
    EXPECT_EQ(FirstByteOf(path_), 'a');
  }
}

TEST_F(PoolOnDisk, SparsePoolOpensOnlyIfItsHolesCanBeAllocated) {
  // More extents than one request returns.
  constexpr off_t kHoles = 200;
  constexpr off_t kHoleBytes = 64 * kKiB;
  ASSERT_TRUE(Store(*Create(DomainKind::kDisk, {}, 32 * kMiB), 'a').ok());
  const FileDescriptor raw(open(path_.c_str(), O_RDWR | O_CLOEXEC));
  const auto file_bytes = static_cast<off_t>(fs::file_size(path_));
  for (off_t i = 1; i <= kHoles; ++i) {
    ASSERT_EQ(fallocate(raw.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                        2 * i * kHoleBytes, kHoleBytes),
              0);
  }
  // Blocks after the end hide the holes in the file's count of blocks.
  ASSERT_EQ(fallocate(raw.get(), FALLOC_FL_KEEP_SIZE, file_bytes, 16 * kMiB),
            0);

  free_bytes = kHoleBytes - 1;
  const absl::Status refusal = PoolFile::Open(path_).status();
  EXPECT_TRUE(absl::IsResourceExhausted(refusal)) << refusal;
  EXPECT_THAT(std::string(refusal.message()),
              HasSubstr("needed " + std::to_string(kHoles * kHoleBytes)));

  free_bytes = kHoleBytes;
  EXPECT_EQ(FirstByteOf(path_), 'a');
  const auto extents = ExamineExtents(raw.get(), 0, file_bytes);
  EXPECT_TRUE(extents && extents->holes.empty());
}

TEST_F(PoolOnDisk, WritesThatTheRingRefusesReachTheDisk) {
  for (const int error : {EAGAIN, EINTR, EINVAL, EOPNOTSUPP}) {
    fs::remove(path_);
    auto file = Create(DomainKind::kDisk);
    ring_error = error;
    EXPECT_EQ(Store(*file, 'a'), absl::OkStatus()) << error;
    EXPECT_EQ(Store(*file, 'b'), absl::OkStatus()) << error;
    ring_error = 0;
    file.reset();
    EXPECT_EQ(FirstByteOf(path_), 'b') << error;
  }
}

TEST_F(PoolOnDisk, AnIoErrorOfTheRingIsAFailedDisk) {
  const auto file = Create(DomainKind::kDisk);
  if (DirectWriter::Open(file->image_fd()) == nullptr) GTEST_SKIP();
  ring_error = EIO;
  EXPECT_FALSE(Store(*file, 'a').ok());
}

TEST(DirectBlockBytes, SmallBlocksNeedTheFileSystemsWord) {
  EXPECT_EQ(DirectBlockBytes(512, std::nullopt, EXT4_SUPER_MAGIC), 512u);
  EXPECT_EQ(DirectBlockBytes(512, std::nullopt, BTRFS_SUPER_MAGIC), 4096u);
  EXPECT_EQ(DirectBlockBytes(512, 512, NFS_SUPER_MAGIC), 512u);
  EXPECT_EQ(DirectBlockBytes(512, 4096, EXT4_SUPER_MAGIC), 4096u);
  EXPECT_EQ(DirectBlockBytes(4096, 512, EXT4_SUPER_MAGIC), 4096u);
  EXPECT_EQ(DirectBlockBytes(512, 0, EXT4_SUPER_MAGIC), 0u);
  EXPECT_EQ(DirectBlockBytes(512, 65536, EXT4_SUPER_MAGIC), 0u);
  EXPECT_EQ(DirectBlockBytes(0, 512, EXT4_SUPER_MAGIC), 0u);
}

// Bytes of pages that this process has made dirty.
uint64_t DirtiedBytes() {
  std::ifstream io("/proc/self/io");
  std::string name;
  uint64_t bytes = 0;
  while (io >> name >> bytes && name != "write_bytes:") {
  }
  return bytes;
}

TEST_F(PoolOnDisk, StartInDomainShmDoesNotRewriteTheFile) {
  constexpr uint64_t kBytes = 32 * kMiB;
  ASSERT_TRUE(Create(DomainKind::kShm, {}, kBytes)->CloseClean().ok());
  const uint64_t before = DirtiedBytes();
  const auto file = PoolFile::Open(path_);
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_LT(DirtiedBytes() - before, kBytes / 4);
}

// A sync after the prefault would write-protect the pages again.
TEST_F(PoolOnDisk, HeaderIsSyncedBeforeThePrefault) {
  ASSERT_TRUE(Create(DomainKind::kShm)->CloseClean().ok());
  const FileDescriptor raw(open(path_.c_str(), O_RDONLY | O_CLOEXEC));
  uint64_t generation = 0;  // at the last progress, which is the prefault's
  const auto file = PoolFile::Open(
      path_, {.progress = [&](uint64_t, uint64_t) {
        generation = ReadPoolFileHeader(raw.get(), path_)->generation;
      }});
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_EQ(generation, ReadPoolFileHeader(raw.get(), path_)->generation);
}

TEST_F(PoolOnDisk, OpenAsksBeforeItTakesMemory) {
  ASSERT_TRUE(Store(*Create(DomainKind::kDisk), 'a').ok());
  const auto refused = PoolFile::Open(
      path_, {.check_memory = [](uint64_t bytes) {
        return absl::ResourceExhaustedError(bytes > kMiB ? "too large" : "");
      }});
  EXPECT_EQ(refused.status(), absl::ResourceExhaustedError("too large"));
  EXPECT_EQ(FirstByteOf(path_), 'a');
}

TEST_F(PoolOnDisk, MemoryThatVanishedWithoutARebootIsReported) {
  Crash();
  std::vector<std::string> warnings;
  const auto file = PoolFile::Open(
      path_, {.warn = [&](const std::string& w) { warnings.push_back(w); }});
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_TRUE((*file)->is_restored());
  EXPECT_THAT(warnings, ElementsAre(HasSubstr("/dev/shm")));
}

TEST_F(PoolOnDisk, MovedDeletedAndReplacedFilesAreToldApart) {
  const auto file = Create(DomainKind::kDisk);
  const auto place = [&] { return LocateFile(file->image_fd(), path_); };
  EXPECT_EQ(place().kind, Kind::kUnchanged);
  fs::rename(top_ + "/server", top_ + "/moved");
  EXPECT_EQ(place().kind, Kind::kMoved);
  EXPECT_EQ(place().new_path, top_ + "/moved/pool");
  fs::rename(top_ + "/moved", top_ + "/server");
  EXPECT_EQ(place().kind, Kind::kUnchanged);
  fs::copy_file(path_, top_ + "/copy");
  fs::rename(top_ + "/copy", path_);
  EXPECT_EQ(place().kind, Kind::kDeleted);
  fs::remove(path_);
  EXPECT_EQ(place().kind, Kind::kDeleted);
}

TEST_F(PoolOnDisk, DeletedPoolIsRescuedWithoutOverwritingAnother) {
  const auto file = Create(DomainKind::kDisk);
  fs::remove_all(top_ + "/server");
  ASSERT_TRUE(Store(*file, 'a').ok());
  ASSERT_TRUE(file->CloseClean().ok());
  EXPECT_EQ(RescueFile(file->image_fd(), path_).value_or(""), path_);
  EXPECT_EQ(FirstByteOf(path_), 'a');
  EXPECT_EQ(RescueFile(file->image_fd(), path_).value_or(""),
            path_ + ".rescued");
}

TEST_F(PoolOnDisk, MemoryOfADeletedPoolIsRemovedOrReported) {
  const std::string memory = Crash();
  EXPECT_THAT(RemoveAbandonedMemory(path_, memories_), IsEmpty());
  fs::remove(path_);
  const auto found = RemoveAbandonedMemory(path_, memories_);
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].path, memory);
  if (CanProveDeletion()) {
    EXPECT_TRUE(found[0].is_removed);
  }
  EXPECT_NE(fs::exists(memory), found[0].is_removed);
}

TEST_F(PoolOnDisk, MemoryOfAMovedPoolAndOtherFilesStay) {
  const std::string memory = Crash();
  const std::string stranger = memories_ + "/whale-memory-1-2";
  fs::copy_file(memory, stranger);
  fs::rename(path_, top_ + "/elsewhere");
  const auto found = RemoveAbandonedMemory(path_, memories_);
  ASSERT_EQ(found.size(), 1u);
  EXPECT_FALSE(found[0].is_removed);
  EXPECT_TRUE(fs::exists(memory));
  fs::remove(top_ + "/elsewhere");
  RemoveAbandonedMemory(path_, memories_);
  EXPECT_TRUE(fs::exists(stranger));
}

}  // namespace
}  // namespace whale::pmem::surroundings_test
