#include "volume/vm/trial.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "common/file_descriptor.h"
#include "common/sparse_file.h"
#include "common/status_macros.h"
#include "volume/vm/guest.h"

namespace whale::vm {
namespace {

absl::Status TrialResult(bool is_ok) {
  if (is_ok) return absl::OkStatus();
  return absl::ErrnoToStatus(errno, "cannot copy the guest into memory");
}

// A guest's volume in memory, with a disk of zeros.
class TrialStore final : public Store {
 public:
  explicit TrialStore(const RunOptions* options) : options_(options) {}

  absl::Status Fill(GuestHeader header, bool needs_checkpoint,
                    Observer* observer) {
    const Layout layout(header);
    WHALE_RETURN_IF_ERROR(Reset(layout));
    const absl::Status copied = needs_checkpoint
                                    ? CopyCheckpoint(layout, observer)
                                    : absl::UnavailableError("not needed");
    // A guest may change faster than it can be copied.
    if (!absl::IsUnavailable(copied)) WHALE_RETURN_IF_ERROR(copied);
    // The copy is newer than the header. QEMU ignores what follows its stream.
    header.device_bytes = copied.ok() ? std::min(header.device_bytes + kMiB,
                                                 Layout::kMaxDeviceBytes)
                                      : 0;
    header.memory_checksum = 0;
    return TrialResult(WriteAt(file_.get(), 0, header.bytes()));
  }

  absl::Status Read(uint64_t offset, std::span<char> buffer) override {
    return TrialResult(pread(file_.get(), buffer.data(), buffer.size(),
                             static_cast<off_t>(offset)) == std::ssize(buffer));
  }
  absl::Status Register(const GuestMemory& memory) override {
    WHALE_ASSIGN_OR_RETURN(client_, Client::Connect(options_->client));
    return client_->Register(MemoryOf(memory));
  }
  absl::Status Write(uint64_t, std::string_view) override { return Commit(); }
  absl::Status WriteInPlace(uint64_t, std::string_view) override {
    return Commit();
  }
  absl::Status Zero(uint64_t, uint64_t) override { return Commit(); }
  absl::Status Commit() override {
    return absl::InternalError("a trial of a guest must not write");
  }

 private:
  absl::Status Reset(const Layout& layout) {
    return TrialResult(file_.valid() && ftruncate(file_.get(), 0) == 0 &&
                       ftruncate(file_.get(), static_cast<off_t>(layout.end)) ==
                           0);
  }

  absl::Status CopyCheckpoint(const Layout& layout, Observer* observer) {
    const int fd = file_.get();
    return Volume::Export(
               options_->client,
               {.name = options_->volume,
                .begin = [&](const VolumeInfo&) { return Reset(layout); },
                .write =
                    [fd](uint64_t offset, std::string_view bytes) {
                      return TrialResult(WriteAt(fd, offset, bytes));
                    },
                .zero =
                    [fd](uint64_t offset, uint64_t bytes) {
                      return TrialResult(ZeroAt(fd, offset, bytes));
                    },
                .progress =
                    [observer](uint64_t done, uint64_t total) {
                      return observer->Progress("reading", done, total);
                    },
                .from_offset = layout.table})
        .status();
  }

  const RunOptions* const options_;
  const FileDescriptor file_{memfd_create("whale-trial", MFD_CLOEXEC)};
  std::unique_ptr<Client> client_;
};

// A client that QEMU waits for must meet the QEMU that stays.
void WaitForNoClient(QemuArguments* arguments) {
  for (std::string& word : arguments->words) {
    const bool is_socket =
        absl::StartsWith(word, "socket,") || absl::StrContains(word, "unix:") ||
        absl::StrContains(word, "tcp:") || absl::StrContains(word, "telnet:");
    if (is_socket && absl::StrContains(word, ",server") &&
        !absl::StrContains(word, ",server=off") &&
        !absl::StrContains(word, ",server.")) {
      word += ",wait=off";
    }
  }
}

}  // namespace

absl::Status TryGuest(RunOptions options, const FoundGuest& found,
                      Observer* observer) {
  const bool needs_checkpoint =
      found.header.is_on() && !options.boots &&
      found.fingerprint != FingerprintOf(options.qemu);
  WaitForNoClient(&options.qemu);
  options.holds_output = true;  // QEMU announces a guest that it has loaded
  WHALE_ASSIGN_OR_RETURN(const auto memory, MemoryFor(options));
  TrialStore store(&options);
  WHALE_RETURN_IF_ERROR(store.Fill(found.header, needs_checkpoint, observer));
  WHALE_ASSIGN_OR_RETURN(Image image, Image::Open(&store));
  return Guest(options, observer, memory.get(), &store, std::move(image))
      .Load();
}

}  // namespace whale::vm
