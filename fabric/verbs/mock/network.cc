#include "fabric/verbs/mock/network.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <vector>

namespace whale::fabric::verbs::mock {
namespace {

// Each process holds a lock on the byte of this file that its id names.
int network_file = -1;

void Require(bool condition, const char* what) {
  if (condition) return;
  std::perror(what);
  std::abort();
}

// Empty if there is no directory.
std::string PathOf(const std::string& name) {
  const char* directory = std::getenv("MOCK_VERBS_DIR");
  return directory == nullptr ? "" : std::string(directory) + "/" + name;
}

struct flock LockOf(pid_t process) {
  struct flock lock = {};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  lock.l_start = process;
  lock.l_len = 1;
  return lock;
}

void Initialize(Network* network) {
  if (network->is_ready) return;
  pthread_mutexattr_t attributes;
  pthread_mutexattr_init(&attributes);
  pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
  pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
  pthread_mutex_init(&network->mutex, &attributes);
  pthread_mutexattr_destroy(&attributes);
  network->is_ready = true;
}

Network* Attach() {
  const std::string path = PathOf("network");
  int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
  if (!path.empty()) {
    network_file = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    Require(network_file >= 0 && flock(network_file, LOCK_EX) == 0 &&
                ftruncate(network_file, sizeof(Network)) == 0,
            "mock verbs: the network's file");
    flags = MAP_SHARED;
  }
  void* memory = mmap(nullptr, sizeof(Network), PROT_READ | PROT_WRITE, flags,
                      network_file, 0);
  Require(memory != MAP_FAILED, "mock verbs: mmap");
  Initialize(static_cast<Network*>(memory));
  if (network_file >= 0) flock(network_file, LOCK_UN);
  return static_cast<Network*>(memory);
}

iovec RangeOf(uint64_t address, size_t length_bytes) {
  return {.iov_base = reinterpret_cast<void*>(address),
          .iov_len = length_bytes};
}

void FreeEntriesOf(pid_t process) {
  const auto free_in = [process](auto& table) {
    for (auto& entry : table) {
      if (entry.process == process) entry.process = 0;
    }
  };
  Network& network = TheNetwork();
  free_in(network.pairs);
  free_in(network.shared_queues);
  free_in(network.completion_queues);
  free_in(network.regions);
  free_in(network.devices);
}

}  // namespace

Network& TheNetwork() {
  static Network* const network = Attach();
  return *network;
}

// A waiter that is woken and then stopped wakes no other, so all look again.
Lock::Lock() {
  constexpr int64_t kLookNs = 10'000'000, kSecondNs = 1'000'000'000;
  pthread_mutex_t* const mutex = &TheNetwork().mutex;
  int error = network_file < 0 ? pthread_mutex_lock(mutex) : ETIMEDOUT;
  while (error == ETIMEDOUT) {
    timespec until = {};
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += (until.tv_nsec + kLookNs) / kSecondNs;
    until.tv_nsec = (until.tv_nsec + kLookNs) % kSecondNs;
    error = pthread_mutex_timedlock(mutex, &until);
  }
  if (error == EOWNERDEAD) pthread_mutex_consistent(mutex);
}

Lock::~Lock() { pthread_mutex_unlock(&TheNetwork().mutex); }

void JoinNetwork() {
  if (network_file < 0) return;
  static pid_t joined = 0;  // a forked child has another id, and no file lock
  if (joined != getpid()) {
    joined = getpid();
    FreeEntriesOf(joined);  // an earlier process with this id
    struct flock own = LockOf(joined);
    Require(fcntl(network_file, F_SETLK, &own) == 0, "mock verbs: a file lock");
    // The other processes of the test copy from and to this one.
    prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY);
  }
  for (const Device& device : TheNetwork().devices) {
    if (device.process != 0 && !IsAlive(device.process)) {
      FreeEntriesOf(device.process);
    }
  }
}

int64_t NowNs() {
  return std::chrono::nanoseconds(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

bool IsAlive(pid_t process) {
  if (process == 0) return false;
  if (network_file < 0 || process == getpid()) return true;
  struct flock lock = LockOf(process);
  return fcntl(network_file, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

bool CopyBytes(pid_t to_process, uint64_t to, pid_t from_process, uint64_t from,
               size_t length_bytes) {
  if (length_bytes == 0) return true;
  const pid_t self = getpid();
  const auto all = static_cast<ssize_t>(length_bytes);
  const iovec target = RangeOf(to, length_bytes);
  iovec source = RangeOf(from, length_bytes);
  std::vector<std::byte> fetched;
  if (from_process != self) {
    fetched.resize(length_bytes);
    const iovec here{.iov_base = fetched.data(), .iov_len = length_bytes};
    if (!IsAlive(from_process) ||
        process_vm_readv(from_process, &here, 1, &source, 1, 0) != all) {
      return false;
    }
    source = here;
  }
  if (to_process == self) {
    std::memmove(target.iov_base, source.iov_base, length_bytes);
    return true;
  }
  return IsAlive(to_process) &&
         process_vm_writev(to_process, &source, 1, &target, 1, 0) == all;
}

bool OpenDoorbell(Doorbell* doorbell) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return false;
  *doorbell = {
      .process = getpid(), .reading_fd = ends[0], .writing_fd = ends[1]};
  return true;
}

void CloseDoorbell(const Doorbell& doorbell) {
  close(doorbell.reading_fd);
  close(doorbell.writing_fd);
}

void RingDoorbell(const Doorbell& doorbell) {
  if (!IsAlive(doorbell.process)) return;
  const bool is_own = doorbell.process == getpid();
  const std::string path = "/proc/" + std::to_string(doorbell.process) +
                           "/fd/" + std::to_string(doorbell.writing_fd);
  const int fd = is_own ? doorbell.writing_fd
                        : open(path.c_str(), O_RDWR | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return;
  const char ring = 1;
  [[maybe_unused]] const ssize_t written = write(fd, &ring, 1);
  if (!is_own) close(fd);
}

bool TakeRing(int reading_fd) {
  char ring = 0;
  return read(reading_fd, &ring, 1) == 1;
}

void Report(Device& device, const ibv_async_event& event) {
  if (device.events.full()) return;
  device.events.Push(event);
  RingDoorbell(device.doorbell);
}

void Note(const std::string& line) {
  const std::string path = PathOf("log");
  if (path.empty()) return;
  const int fd =
      open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
  Require(fd >= 0, "mock verbs: the log");
  const std::string text = std::to_string(getpid()) + " " + line + "\n";
  Require(write(fd, text.data(), text.size()) > 0, "mock verbs: the log");
  close(fd);
}

std::optional<uint32_t> ToldToDropFrom() {
  const std::string path = PathOf("drop-" + std::to_string(getpid()));
  if (path.empty()) return std::nullopt;
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return kDropsNothing;
  char text[16] = {};
  const bool has_text = read(fd, text, sizeof(text) - 1) > 0;
  close(fd);
  return has_text ? static_cast<uint32_t>(std::strtoul(text, nullptr, 10))
                  : kDropsNothing;
}

bool IsToldToFail() {
  const std::string path = PathOf("fatal-" + std::to_string(getpid()));
  return !path.empty() && access(path.c_str(), F_OK) == 0;
}

}  // namespace whale::fabric::verbs::mock
