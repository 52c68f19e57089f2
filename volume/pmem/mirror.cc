#include "volume/pmem/mirror.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <mutex>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/outage.h"
#include "common/units.h"
#include "volume/handover/handover.h"
#include "volume/handover/retrier.h"
#include "volume/pmem/flushed_lines.h"
#include "volume/pmem/pool_file.h"
#include "volume/pmem/pool_header.h"

namespace whale::volume::pmem {
namespace {

// More flushed bytes are committed without a drain. So a transaction of the
// program may have any size.
constexpr uint64_t kMaxFlushedBytes = 4 * kMiB;

// The volume's threads do not exist in the child of a fork.
bool is_forked = false;
RunState* run_state = nullptr;

[[noreturn]] void Fail(const std::string& why) {
  Tell(why);
  if (run_state != nullptr) run_state->has_failed = true;
  _exit(kMirrorFailed);
}

void Check(const absl::Status& status) {
  if (status.ok()) return;
  if (IsOutage(status) && run_state != nullptr)
    run_state->has_met_outage = true;
  if (!absl::IsAborted(status) || run_state == nullptr) {
    Fail(std::string(status.message()));
  }
  Tell(std::string(status.message()));
  run_state->is_replaced = true;
  _exit(kMirrorFailed);
}

// Returns where the file that is mapped at `address` begins in memory.
uintptr_t FileStartOf(uintptr_t address) {
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    uintptr_t begin = 0, end = 0, offset = 0;
    char dash = 0;
    std::string permissions;
    std::istringstream(line) >> std::hex >> begin >> dash >> end >>
        permissions >> offset;
    if (begin <= address && address < end) return begin - offset;
  }
  Fail("cannot find the pool in /proc/self/maps; mount /proc");
}

class PoolMirror final : public Mirror {
 public:
  PoolMirror(std::unique_ptr<Handover> handover, std::string handover_path)
      : handover_(std::move(handover)),
        handover_path_(std::move(handover_path)),
        retrier_(settings().volume.name, /*waits_for_space=*/true) {
    run_state = &state();
  }

  Opening BeforeOpen(const OpenRequest& request) override {
    if (!IsToBeMirrored(request)) return Opening::kUnmirrored;
    state().has_begun_open = true;
    if (!TakeTurn()) return Opening::kBusy;
    std::error_code error;
    const bool exists = std::filesystem::exists(pool_path(), error);
    if (request.creates && !exists && state().volume_has_pool) {
      Fail(absl::StrCat("the program creates ", pool_path(),
                        " again, but volume ", settings().volume.name,
                        " has a pool; to start over, run whale volume delete ",
                        settings().volume.name));
    }
    if (base_ != 0) {
      Fail(absl::StrCat(pool_path(), " was replaced while its pool is open"));
    }
    // An open that libpmemobj is going to refuse must fence nobody.
    if (!request.creates && !HasOtherLayout(pool_path(), request.layout) &&
        Attach()) {
      Check(MarkPool(pool_path(), volume_->info(), 1));
    }
    return Opening::kMirrored;
  }

  void AfterOpen(void* pool) override {
    if (pool == nullptr) {
      if (volume_ != nullptr) Check(MarkPool(pool_path(), volume_->info(), 0));
      return Detach();
    }
    if (volume_ == nullptr && !Attach()) {
      Fail(absl::StrCat(pool_path(),
                        " has a format that cannot be mirrored; "
                        "use PMDK 1.7 or later"));
    }
    const auto base = reinterpret_cast<uintptr_t>(pool);
    if (base_ != 0 && base_ != base) {
      Fail("libpmemobj has mapped the pool in an unknown way");
    }
    base_ = base;
    Check(MarkPool(pool_path(), volume_->info(), 0));
    ++state().opens;
    Drain(/*ends_transaction=*/false);
  }

  bool BeforeClose(void* pool) override {
    if (!Contains(pool) || is_forked) return false;
    Drain(/*ends_transaction=*/false);
    closer_ = std::this_thread::get_id();
    return true;
  }

  void AfterClose() override {
    state().equal_inode = InodeOf(pool_path());
    state().equal_position = KnownEqual::kAnyPosition;
    state().equal_generation = volume_->info().generation;
    Detach();
  }

  bool Contains(const void* address) const override {
    // During a close, another thread may get the pool's addresses.
    const std::thread::id closer = closer_;
    const uintptr_t base = base_;
    return base != 0 &&
           reinterpret_cast<uintptr_t>(address) - base < pool_bytes_ &&
           (closer == std::thread::id() ||
            closer == std::this_thread::get_id());
  }

  bool Flush(const void* address, size_t bytes, bool is_opening) override {
    const auto first = reinterpret_cast<uintptr_t>(address);
    if (is_opening && base_ == 0 && volume_ != nullptr) {
      // Recovery flushes before libpmemobj returns the pool's address. The
      // first page has a second mapping.
      const uintptr_t start = FileStartOf(first);
      if (first - start >= kPoolFixedBytes) base_ = start;
    }
    if (!Contains(address)) return false;
    RefuseForkedChild();
    const uint64_t offset = first - base_;
    const uint64_t end =
        offset + std::min<uint64_t>(bytes, pool_bytes_ - offset);
    const std::lock_guard lock(lines_mutex_);
    for (uint64_t at = std::max(offset, kPoolFixedBytes); at < end;
         at += kMaxFlushedBytes) {
      lines_.Add(at, std::min(end - at, kMaxFlushedBytes));
      if (lines_.max_bytes() >= kMaxFlushedBytes) Commit();
    }
    return true;
  }

  void Drain(bool ends_transaction) override {
    if (base_ == 0) return;
    RefuseForkedChild();
    std::unique_lock lock(lines_mutex_);
    if (lines_.max_bytes() > 0) {
      Commit();
      if (closer_.load() == std::thread::id()) ++state().round_trips;
    }
    // Another thread may have committed this one's lines.
    const uint64_t number = last_number_;
    const std::shared_ptr<Volume> volume = volume_;
    lock.unlock();
    if (ends_transaction) ++state().transactions;
    if (volume == nullptr) return;
    Check(retrier_.Repeat([&] { return volume->Wait(number); }));
  }

 private:
  const Settings& settings() const { return handover_->settings(); }
  const std::string& pool_path() const { return settings().pool_path; }
  RunState& state() const { return handover_->shared<RunState>(); }

  void RefuseForkedChild() const {
    if (!is_forked) return;
    Fail(
        "a child process uses the pool that its parent has opened, and cannot "
        "mirror it; open the pool after fork()");
  }

  bool IsToBeMirrored(const OpenRequest& request) {
    std::error_code error;
    const std::string path = std::filesystem::weakly_canonical(
        std::filesystem::absolute(request.path, error), error);
    if (path == pool_path() && !request.is_copy_on_write) return true;
    // With copy-on-write, the program expects no change to be durable.
    if (!request.is_copy_on_write && !state().allows_other_pools) {
      Fail(absl::StrCat("the program opens the pool ", path,
                        ", but --pool names ", pool_path(),
                        "; correct --pool, or give --allow-other-pools if that "
                        "pool needs no mirroring"));
    }
    const std::lock_guard lock(lines_mutex_);
    if (told_paths_.insert(path).second) {
      Tell(absl::StrCat("warning: the pool ", path,
                        " is not mirrored, because ",
                        path == pool_path() ? "it is opened copy-on-write"
                                            : "--pool names " + pool_path()));
    }
    return false;
  }

  // The processes of a run take turns, from before an open until after its
  // close. The lock of libpmemobj covers too little: the file may be replaced.
  bool TakeTurn() {
    FileDescriptor turn(open(handover_path_.c_str(), O_RDONLY | O_CLOEXEC));
    if (!turn.valid())
      Fail("whale volume run has ended, so nothing is mirrored");
    if (flock(turn.get(), LOCK_EX | LOCK_NB) != 0 || PoolIsInUse(pool_path())) {
      return false;
    }
    const std::lock_guard lock(lines_mutex_);
    turn_ = std::move(turn);
    return true;
  }

  // Returns false if there is no pool yet.
  bool Attach() {
    const KnownEqual equal = {
        .generation = state().equal_generation.exchange(0),
        .position = state().equal_position,
        .inode = state().equal_inode};
    absl::StatusOr<AttachedPool> pool = AttachPool(settings(), equal, nullptr);
    Check(pool.status());
    if (pool->volume == nullptr) return false;
    state().volume_has_pool = true;
    const std::lock_guard lock(lines_mutex_);
    is_forked = false;
    pool_bytes_ = pool->pool_bytes;
    volume_ = std::move(pool->volume);
    return true;
  }

  void Detach() {
    const std::lock_guard lock(lines_mutex_);
    base_ = 0;
    volume_.reset();
    lines_ = {};
    last_number_ = 0;
    closer_ = std::thread::id();
    flock(turn_.get(), LOCK_UN);  // also for children that have inherited it
    turn_.Reset();
  }

  // REQUIRES: lines_mutex_ is held. So no thread passes a flush while the lines
  // are read, and each has at most unordered stores in progress.
  void Commit() {
    lines_.Take(
        reinterpret_cast<const void*>(base_.load()),
        [this](uint64_t offset, std::string_view bytes) {
          Check(retrier_.Repeat([&] { return volume_->Write(offset, bytes); }));
          state().bytes += bytes.size();
        });
    Check(retrier_.Repeat([this] {
      const absl::StatusOr<uint64_t> number = volume_->Commit();
      if (number.ok()) last_number_ = *number;
      return number.status();
    }));
  }

  const std::unique_ptr<Handover> handover_;
  const std::string handover_path_;
  Retrier retrier_;
  std::atomic<std::thread::id> closer_;
  std::atomic<uintptr_t> base_ = 0;  // of the pool; 0: it is not open
  std::atomic<uint64_t> pool_bytes_ = 0;

  std::mutex lines_mutex_;
  std::shared_ptr<Volume> volume_;  // changes only during a turn
  FileDescriptor turn_;
  std::set<std::string> told_paths_;
  FlushedLines lines_;
  uint64_t last_number_ = 0;
};

}  // namespace
}  // namespace whale::volume::pmem

namespace pmem = whale::volume::pmem;

extern "C" [[gnu::visibility("default")]] pmem::Mirror* whale_pmem_mirror(
    const char* handover_path) {
  auto handover = whale::volume::Handover::Open(handover_path);
  pmem::Check(handover.status());
  pthread_atfork(nullptr, nullptr, [] { pmem::is_forked = true; });
  return new pmem::PoolMirror(*std::move(handover), handover_path);
}
