#include "control/store/file_store.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/crc32c.h"
#include "common/ownership.h"
#include "common/replacement_file.h"
#include "common/status_macros.h"
#include "common/version.h"

namespace whale::control {
namespace {

constexpr std::string_view kMagic = "WHALECFG";
constexpr size_t kHeaderBytes = 24;
constexpr size_t kChecksumAt = 12;
constexpr size_t kLengthAt = 16;
// A state is a few hundred bytes per shard; more than this is not one.
constexpr off_t kMaxFileBytes = 256 << 20;
constexpr off_t kMinReserveBytes = 1 << 20;

template <typename T>
void Put(std::string* bytes, T value) {
  for (size_t i = 0; i < sizeof(T); ++i) {
    bytes->push_back(static_cast<char>(value >> (8 * i)));
  }
}

template <typename T>
T Get(std::string_view bytes, size_t at) {
  T value = 0;
  for (size_t i = 0; i < sizeof(T); ++i) {
    value |= static_cast<T>(static_cast<uint8_t>(bytes[at + i])) << (8 * i);
  }
  return value;
}

absl::Status Damaged(std::string_view what) {
  return absl::DataLossError(
      absl::StrCat("the configuration store is damaged: ",
                   absl::string_view(what.data(), what.size())));
}

absl::Status SystemError(std::string_view verb, const std::string& path) {
  return absl::UnavailableError(
      absl::StrCat("cannot ", absl::string_view(verb.data(), verb.size()), " ",
                   path, ": ", strerror(errno)));
}

absl::Status NotWritable(std::string_view verb, const std::string& path) {
  return absl::UnavailableError(
      absl::StrCat(SystemError(verb, path).message(),
                   OwnerAdvice(path,
                               "; make the directory writable for this "
                               "process, or name another one")));
}

// Closes when it goes out of scope.
class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  ~Descriptor() {
    if (fd_ >= 0) close(fd_);
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  int get() const { return fd_; }
  bool ok() const { return fd_ >= 0; }
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

absl::StatusOr<std::string> ReadAll(int fd, const std::string& path) {
  struct stat info;
  if (fstat(fd, &info) != 0) return SystemError("stat", path);
  if (info.st_size > kMaxFileBytes) return Damaged("it is far too large");
  std::string bytes(static_cast<size_t>(info.st_size), '\0');
  size_t have = 0;
  while (have < bytes.size()) {
    const ssize_t got = read(fd, bytes.data() + have, bytes.size() - have);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return SystemError("read", path);
    if (got == 0) break;
    have += static_cast<size_t>(got);
  }
  bytes.resize(have);
  return bytes;
}

// A file that a crash left before its rename was never accepted.
absl::Status RemoveUnfinished(const std::string& directory) {
  std::error_code error;
  for (const auto& entry :
       std::filesystem::directory_iterator(directory, error)) {
    const std::string path = entry.path();
    if (!entry.path().filename().string().starts_with("state.new")) continue;
    if (unlink(path.c_str()) != 0) return SystemError("remove", path);
  }
  return absl::OkStatus();
}

absl::Status HeldByAnother(int fd, const std::string& directory) {
  char pid[32] = {};
  const ssize_t got = pread(fd, pid, sizeof(pid) - 1, 0);
  return absl::FailedPreconditionError(
      absl::StrCat("another coordinator (process ", got > 0 ? pid : "unknown",
                   ") leads on the configuration store ", directory,
                   ": stop it first, or use another directory"));
}

absl::Status NameHolder(int fd, const std::string& path) {
  const std::string pid = absl::StrCat(getpid());
  if (ftruncate(fd, 0) != 0 || pwrite(fd, pid.data(), pid.size(), 0) !=
                                   static_cast<ssize_t>(pid.size())) {
    return SystemError("write", path);
  }
  return absl::OkStatus();
}

// 0: there is no such file.
off_t BytesOfFile(const std::string& path) {
  struct stat info;
  return stat(path.c_str(), &info) == 0 ? info.st_size : 0;
}

bool IsOutOfSpace(const absl::Status& status) {
  return absl::EndsWith(status.message(), strerror(ENOSPC)) ||
         absl::EndsWith(status.message(), strerror(EDQUOT));
}

bool Allocate(const std::string& path, off_t bytes) {
  const FileDescriptor fd = OpenOrCreate(path, O_RDWR);
  return fd.valid() && posix_fallocate(fd.get(), 0, bytes) == 0;
}

}  // namespace

std::string EncodeStateFile(const proto::StoredState& state) {
  const std::string body = state.SerializeAsString();
  std::string checked;
  Put<uint64_t>(&checked, body.size());
  checked += body;
  std::string bytes(kMagic);
  Put<uint32_t>(&bytes, state.cluster_version());
  Put<uint32_t>(&bytes, ExtendCrc32c(0, checked.data(), checked.size()));
  return bytes + checked;
}

absl::StatusOr<proto::StoredState> DecodeStateFile(std::string_view bytes) {
  if (bytes.size() < kHeaderBytes) return Damaged("it is too short");
  if (bytes.substr(0, kMagic.size()) != kMagic) {
    return Damaged("it does not begin like one");
  }
  const uint32_t version = Get<uint32_t>(bytes, kMagic.size());
  if (!IsReadableVersion(version)) {
    return absl::UnimplementedError(
        WhyUnreadable("the configuration store", version));
  }
  const std::string_view checked = bytes.substr(kLengthAt);
  if (ExtendCrc32c(0, checked.data(), checked.size()) !=
      Get<uint32_t>(bytes, kChecksumAt)) {
    return Damaged("its checksum is wrong");
  }
  if (Get<uint64_t>(bytes, kLengthAt) != bytes.size() - kHeaderBytes) {
    return Damaged("its length is wrong");
  }
  proto::StoredState state;
  if (!state.ParseFromArray(bytes.data() + kHeaderBytes,
                            static_cast<int>(bytes.size() - kHeaderBytes))) {
    return Damaged("its content cannot be read");
  }
  // The checksum does not cover the header.
  if (state.cluster_version() != version) {
    return Damaged("its header has another version than its content");
  }
  return state;
}

absl::StatusOr<std::unique_ptr<FileStore>> FileStore::Open(
    std::string directory) {
  if (directory.empty()) {
    return absl::InvalidArgumentError(
        "the configuration store needs a directory: file:DIR");
  }
  errno = MakePrivateDirectories(directory);
  if (errno != 0) return NotWritable("create directory", directory);
  const std::string path = directory + "/lock";
  Descriptor lock(OpenOrCreate(path, O_RDWR).Release());
  if (!lock.ok()) return NotWritable("open", path);
  if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK) return HeldByAnother(lock.get(), directory);
    return SystemError("lock", path);
  }
  WHALE_RETURN_IF_ERROR(NameHolder(lock.get(), path));
  WHALE_RETURN_IF_ERROR(RemoveUnfinished(directory));
  return std::unique_ptr<FileStore>(
      new FileStore(std::move(directory), lock.Release()));
}

FileStore::~FileStore() { close(lock_fd_); }

absl::StatusOr<std::optional<proto::StoredState>> FileStore::Load() {
  const std::string path = directory_ + "/state";
  Descriptor fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd.ok() && errno == ENOENT) return std::nullopt;
  if (!fd.ok()) return SystemError("open", path);
  WHALE_ASSIGN_OR_RETURN(const std::string bytes, ReadAll(fd.get(), path));
  absl::StatusOr<proto::StoredState> state = DecodeStateFile(bytes);
  if (!state.ok()) {
    return absl::Status(
        state.status().code(),
        absl::StrCat(path, ": ", std::string(state.status().message()),
                     absl::IsDataLoss(state.status())
                         ? ". It is left as it is; put its newest undamaged "
                           "copy in its place"
                         : ""));
  }
  return std::optional<proto::StoredState>(*std::move(state));
}

absl::Status FileStore::CompareAndSwap(uint64_t expected_revision,
                                       const proto::StoredState& next) {
  WHALE_CHECK(next.revision() > expected_revision);
  WHALE_ASSIGN_OR_RETURN(const std::optional<proto::StoredState> now, Load());
  const uint64_t revision = now ? now->revision() : 0;
  const bool repeated =
      now && now->SerializeAsString() == next.SerializeAsString();
  if (revision != expected_revision && !repeated) {
    return absl::AbortedError(absl::StrCat(directory_, "/state has revision ",
                                           revision, ", not ",
                                           expected_revision));
  }
  // Even if it is there already: it may not be durable yet.
  const std::string bytes = EncodeStateFile(next);
  absl::Status status = ReplaceFile(directory_ + "/state", bytes, 0600);
  if (IsOutOfSpace(status) && unlink((directory_ + "/reserve").c_str()) == 0) {
    status = ReplaceFile(directory_ + "/state", bytes, 0600);
  }
  return status;
}

ConfigStore::Condition FileStore::Probe() {
  struct statvfs disk;
  // The lock has nothing to write, but its sync waits for the disk.
  if (access(directory_.c_str(), W_OK) != 0 || fsync(lock_fd_) != 0 ||
      statvfs(directory_.c_str(), &disk) != 0) {
    return {.trouble = std::string(SystemError("write", directory_).message())};
  }
  const std::string reserve = directory_ + "/reserve";
  const off_t state_bytes = BytesOfFile(directory_ + "/state");
  const off_t wanted_bytes = std::max(kMinReserveBytes, 4 * state_bytes);
  // Some file systems do not count their blocks.
  const off_t free_bytes =
      disk.f_blocks == 0
          ? INT64_MAX
          : static_cast<off_t>((geteuid() == 0 ? disk.f_bfree : disk.f_bavail) *
                               disk.f_frsize);
  // A new reserve must not take the space that the last one has freed.
  if (free_bytes >= 2 * wanted_bytes && (BytesOfFile(reserve) >= wanted_bytes ||
                                         Allocate(reserve, wanted_bytes))) {
    return {};
  }
  const std::string full = absl::StrCat("the disk of ", directory_, " is full");
  if (free_bytes <= state_bytes && BytesOfFile(reserve) <= state_bytes) {
    return {.trouble = full + "; free some space"};
  }
  return {.warning = full +
                     ", or nearly so. Once the configuration store has "
                     "used its reserve, no failover is possible; free "
                     "some space"};
}

}  // namespace whale::control
