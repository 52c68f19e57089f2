#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/prng.h"
#include "pmem/pool_file.h"

namespace whale::pmem::file_growth_test {

// Runs before each sync of this thread. Returns an errno for it, or 0.
thread_local std::function<int()> before_sync;

// Replaces the library's function in this program.
extern "C" int fdatasync(int fildes) {
  if (const int error = before_sync ? before_sync() : 0; error != 0) {
    errno = error;
    return -1;
  }
  return static_cast<int>(syscall(SYS_fdatasync, fildes));
}

namespace {

namespace fs = std::filesystem;

constexpr uint64_t kOldBytes = 4 * kPageBytes;
constexpr uint64_t kNewBytes = 12 * kPageBytes;

struct Medium {
  DomainKind domain;
  bool lags = false;
};
constexpr Medium kMedia[] = {{DomainKind::kShm},
                             {DomainKind::kPmem},
                             {DomainKind::kDisk},
                             {DomainKind::kDisk, /*lags=*/true}};

std::string ContentOf(const std::string& path) {
  std::string content(fs::file_size(path), '\0');
  std::ifstream(path, std::ios::binary)
      .read(content.data(), static_cast<std::streamsize>(content.size()));
  return content;
}

// What a loss of power leaves: the old or the new length, and of each word the
// old or the new value.
std::string Mixture(std::string synced, std::string written, Prng& prng) {
  const size_t length = prng.Chance(0.5) ? synced.size() : written.size();
  synced.resize(length);
  written.resize(length);
  const double chance = prng.Chance(0.5) ? 0.5 : 0.95;
  for (size_t at = 0; at < length; at += 8) {
    if (prng.Chance(chance)) std::memcpy(&synced[at], &written[at], 8);
  }
  return synced;
}

class FileGrowth : public ::testing::Test {
 protected:
  FileGrowth() { EXPECT_NE(mkdtemp(directory_.data()), nullptr); }
  ~FileGrowth() override {
    Close();
    fs::remove_all(directory_);
  }
  std::string path() const { return directory_ + "/pool"; }

  // Also removes the memory of a disk that lags.
  void Close() {
    before_sync = nullptr;
    if (file_ != nullptr) {
      EXPECT_TRUE(file_->CloseClean().ok());
    }
    file_.reset();
  }
  void Make(const Medium& medium) {
    Close();
    fs::remove(path());
    options_.allow_non_dax = true;
    options_.boot_id = "this";
    options_.interval = std::chrono::hours(medium.lags ? 1 : 0);
    auto file = PoolFile::Create(path(), kOldBytes, medium.domain, options_);
    ASSERT_TRUE(file.ok()) << file.status();
    file_ = *std::move(file);
    ASSERT_TRUE(file_->Keep().ok());
    Fill(kOldBytes, 'o');
  }
  void Fill(uint64_t bytes, char byte) {
    std::memset(file_->base(), byte, bytes);
    PersistenceDomain& domain = file_->domain();
    ASSERT_TRUE(domain.Await(domain.Persist(file_->base(), bytes)).ok());
  }
  // As after a crash of the process.
  void Reopen() {
    file_.reset();
    auto file = PoolFile::Open(path(), options_);
    ASSERT_TRUE(file.ok()) << file.status();
    file_ = *std::move(file);
  }
  bool Has(char byte, uint64_t begin, uint64_t end) const {
    return std::all_of(file_->base() + begin, file_->base() + end,
                       [byte](std::byte b) { return b == std::byte(byte); });
  }

  std::string directory_ = "/var/tmp/whale_growth_XXXXXX";
  PoolFileOptions options_;
  std::unique_ptr<PoolFile> file_;
};

TEST_F(FileGrowth, StoreKeepsItsBytesAndGetsZeros) {
  for (const Medium& medium : kMedia) {
    ASSERT_NO_FATAL_FAILURE(Make(medium));
    char byte = 'o';
    for (const uint64_t bytes : {kNewBytes, 2 * kNewBytes}) {
      const uint64_t before = file_->length();
      ASSERT_EQ(file_->Grow(bytes, options_), absl::OkStatus());
      ASSERT_EQ(file_->length(), bytes);
      EXPECT_TRUE(Has(byte, 0, before) && Has(0, before, bytes));
      Fill(bytes, ++byte);
      ASSERT_NO_FATAL_FAILURE(Reopen());
      EXPECT_FALSE(file_->is_restored());
      EXPECT_TRUE(Has(byte, 0, bytes));
    }
  }
}

TEST_F(FileGrowth, CrashAtEverySyncKeepsTheStore) {
  Prng prng(1);
  for (const Medium& medium : kMedia) {
    ASSERT_NO_FATAL_FAILURE(Make(medium));
    std::vector<std::string> states = {ContentOf(path())};
    before_sync = [&] {
      states.push_back(ContentOf(path()));
      return 0;
    };
    ASSERT_TRUE(file_->Grow(kNewBytes, options_).ok());
    int grown = 0;
    int runs = 0;
    for (size_t i = 1; i < states.size(); ++i) {
      for (int round = 0; round < 5; ++round, ++runs) {
        Close();
        std::ofstream(path(), std::ios::binary)
            << (round == 0 ? states[i]
                           : Mixture(states[i - 1], states[i], prng));
        ASSERT_NO_FATAL_FAILURE(Reopen()) << "sync " << i;
        ASSERT_EQ(fs::file_size(path()), PoolFileBytes(file_->length()));
        if (file_->length() == kNewBytes) {
          ++grown;
        } else if (round == 0) {
          ASSERT_TRUE(file_->Grow(kNewBytes, options_).ok());
        }
        ASSERT_TRUE(Has('o', 0, kOldBytes)) << "sync " << i;
      }
    }
    EXPECT_GT(grown, 0);
    EXPECT_LT(grown, runs);
  }
}

// Else a rolling restart that is interrupted would count as a loss of power.
TEST_F(FileGrowth, KillAtEverySyncLeavesALaggingDiskUpToDate) {
  for (int syncs = 0;; ++syncs) {
    ASSERT_NO_FATAL_FAILURE(Make({DomainKind::kDisk, /*lags=*/true}));
    file_.reset();
    const auto grow_until_killed = [&] {
      const auto file = PoolFile::Open(path(), options_);
      int left = syncs;
      before_sync = [&left] {
        if (left-- == 0) _exit(1);
        return 0;
      };
      _exit(file.ok() && (*file)->Grow(kNewBytes, options_).ok() ? 0 : 2);
    };
    const pid_t child = fork();
    if (child == 0) grow_until_killed();
    int status = 0;
    ASSERT_EQ(waitpid(child, &status, 0), child);
    ASSERT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) < 2);
    ASSERT_NO_FATAL_FAILURE(Reopen());
    ASSERT_FALSE(file_->is_restored()) << "sync " << syncs;
    ASSERT_TRUE(Has('o', 0, kOldBytes));
    if (WEXITSTATUS(status) == 0) break;
  }
}

TEST_F(FileGrowth, RestoredPoolStaysRestored) {
  ASSERT_NO_FATAL_FAILURE(Make({DomainKind::kDisk, /*lags=*/true}));
  options_.boot_id = "next";
  ASSERT_NO_FATAL_FAILURE(Reopen());
  ASSERT_TRUE(file_->Grow(kNewBytes, options_).ok());
  EXPECT_TRUE(file_->is_restored());
  ASSERT_NO_FATAL_FAILURE(Reopen());
  EXPECT_TRUE(file_->is_restored());
}

TEST_F(FileGrowth, DiskThatFillsUpMeanwhileLosesNothing) {
  for (const Medium& medium : kMedia) {
    ASSERT_NO_FATAL_FAILURE(Make(medium));
    before_sync = [this] {
      return fs::file_size(path()) > PoolFileBytes(kOldBytes) ? ENOSPC : 0;
    };
    EXPECT_TRUE(absl::IsResourceExhausted(file_->Grow(kNewBytes, options_)));
    ASSERT_NE(file_->base(), nullptr);
    ASSERT_EQ(file_->length(), kOldBytes);
    EXPECT_TRUE(Has('o', 0, kOldBytes));
    Fill(kOldBytes, 'n');
    ASSERT_NO_FATAL_FAILURE(Reopen());
    EXPECT_FALSE(file_->is_restored());
    EXPECT_TRUE(Has('n', 0, kOldBytes));
  }
}

TEST_F(FileGrowth, ZerosThatNoHeaderAnnouncedAreCorruption) {
  ASSERT_NO_FATAL_FAILURE(Make({DomainKind::kShm}));
  Close();
  fs::resize_file(path(), PoolFileBytes(kNewBytes));
  EXPECT_TRUE(absl::IsDataLoss(PoolFile::Open(path(), options_).status()));
}

}  // namespace
}  // namespace whale::pmem::file_growth_test
