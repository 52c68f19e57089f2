#include "volume/vm/guest_volume.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/input_file.h"
#include "common/sparse_file.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "volume/raw_image.h"
#include "volume/vm/layout.h"

namespace whale::vm {
namespace {

absl::Status HoldsOtherData(const RunOptions& options) {
  return absl::FailedPreconditionError(absl::StrCat(
      "volume ", options.volume,
      " holds data, but no guest; name a new volume. "
      "To use the data as a disk, export it and give the file to --disk"));
}

void TakeHeader(std::string_view bytes, FoundGuest* found) {
  found->has_guest = true;
  std::memcpy(&found->header, bytes.data(), sizeof(GuestHeader));
  bytes.remove_prefix(sizeof(GuestHeader));
  GuestSetup setup;
  if (bytes.size() < sizeof setup) return;
  std::memcpy(&setup, bytes.data(), sizeof setup);
  if (setup.checkpoint == found->header.checkpoint) {
    found->fingerprint = setup.fingerprint;
  }
}

// An export, because Open would fence the writer. It ends as soon as the first
// page has come.
absl::StatusOr<FoundGuest> PeekHeader(const RunOptions& options,
                                      Observer* observer) {
  FoundGuest found = {.has_volume = true};
  bool has_data = false;
  const auto look = [&](uint64_t offset, std::string_view bytes) {
    if (bytes.empty() || IsZero(bytes.data(), bytes.size())) {
      return absl::OkStatus();
    }
    has_data = true;
    if (offset != 0 || bytes.size() < sizeof(GuestHeader)) {
      return absl::OkStatus();
    }
    TakeHeader(bytes, &found);
    return absl::CancelledError("found");
  };
  const auto exported = Volume::Export(
      options.client,
      {.name = options.volume,
       .begin = [](const VolumeInfo&) { return absl::OkStatus(); },
       .write = look,
       .zero = [](uint64_t, uint64_t) { return absl::OkStatus(); },
       .progress =
           [&](uint64_t done, uint64_t total) {
             return observer->Progress("reading", done, total);
           }});
  if (found.has_guest && found.header.magic == GuestHeader::kMagic)
    return found;
  if (absl::IsNotFound(exported.status())) return FoundGuest();
  if (!found.has_guest) WHALE_RETURN_IF_ERROR(exported.status());
  if (has_data) return HoldsOtherData(options);
  return found;
}

absl::Status CheckFit(const RunOptions& options, const GuestHeader& header) {
  const std::string guest = "the guest in volume " + options.volume;
  if (header.format != GuestHeader::kFormat) {
    return absl::FailedPreconditionError(absl::StrCat(
        guest, " has format ", header.format, "; use a newer whale"));
  }
  if (header.memory_bytes != options.qemu.memory_bytes) {
    return absl::FailedPreconditionError(
        absl::StrCat(guest, " has ", HumanBytes(header.memory_bytes),
                     " of memory; give QEMU -m ", header.memory_bytes / kMiB,
                     ", or name a new volume"));
  }
  if (header.disk_bytes == 0 && !options.disk_image.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        guest,
        " was created without a disk; leave out --disk, or name a new "
        "volume"));
  }
  return absl::OkStatus();
}

// Returns its size, in whole sectors.
absl::StatusOr<uint64_t> CheckDiskImage(const InputFile& image,
                                        bool takes_any) {
  const off_t bytes = lseek(image.fd(), 0, SEEK_END);
  std::string start(volume::kImageSignatureBytes, '\0');
  if (bytes <= 0 || pread(image.fd(), start.data(), start.size(), 0) < 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("--disk ", image.name(),
                     " is empty or has no size; make an image "
                     "with, for example: truncate -s 1G FILE"));
  }
  if (!takes_any) {
    WHALE_RETURN_IF_ERROR(
        volume::CheckRawImage("--disk " + image.name(), start));
  }
  return RoundUp(static_cast<uint64_t>(bytes), 512);
}

// The bytes of a new volume: header, disk image, zeros.
absl::Status ReadNewGuest(const GuestHeader& header, int image, uint64_t offset,
                          std::span<char> buffer) {
  std::memset(buffer.data(), 0, buffer.size());
  if (offset < sizeof header) {
    header.bytes().copy(buffer.data(), buffer.size(), offset);
  }
  const uint64_t end =
      std::min(offset + buffer.size(), Layout::kDisk + header.disk_bytes);
  for (uint64_t at = std::max(offset, Layout::kDisk); at < end;) {
    const ssize_t got = pread(image, &buffer[at - offset], end - at,
                              static_cast<off_t>(at - Layout::kDisk));
    if (got < 0) return absl::ErrnoToStatus(errno, "cannot read --disk");
    if (got == 0) break;
    at += static_cast<uint64_t>(got);
  }
  return absl::OkStatus();
}

uint64_t SkipZerosOfNewGuest(const GuestHeader& header, int image,
                             uint64_t offset) {
  if (offset == 0) return 0;
  const uint64_t in_disk = std::max(offset, Layout::kDisk) - Layout::kDisk;
  if (in_disk >= header.disk_bytes) return UINT64_MAX;
  return Layout::kDisk + SkipHole(image, in_disk);
}

}  // namespace

absl::StatusOr<FoundGuest> FindGuest(const RunOptions& options,
                                     Observer* observer) {
  WHALE_ASSIGN_OR_RETURN(FoundGuest found, PeekHeader(options, observer));
  if (found.has_guest) {
    WHALE_RETURN_IF_ERROR(CheckFit(options, found.header));
    return found;
  }
  found.header = {.memory_bytes = options.qemu.memory_bytes};
  if (!options.disk_image.empty()) {
    WHALE_ASSIGN_OR_RETURN(const InputFile image,
                           InputFile::Open(options.disk_image));
    WHALE_ASSIGN_OR_RETURN(found.header.disk_bytes,
                           CheckDiskImage(image, options.takes_any_image));
  }
  return found;
}

absl::Status CreateGuest(const RunOptions& options, const FoundGuest& found,
                         Observer* observer) {
  const GuestHeader& header = found.header;
  std::optional<InputFile> image;
  if (!options.disk_image.empty()) {
    WHALE_ASSIGN_OR_RETURN(image, InputFile::Open(options.disk_image));
  }
  const int image_fd = image ? image->fd() : -1;
  return Volume::Import(
             options.client,
             {.name = options.volume,
              .bytes = Layout(header).end,
              .read =
                  [&](uint64_t offset, std::span<char> buffer) {
                    return ReadNewGuest(header, image_fd, offset, buffer);
                  },
              .replace = found.has_volume,
              .progress =
                  [&](uint64_t done, uint64_t total) {
                    return observer->Progress("creating", done, total);
                  },
              .skip_zeros =
                  [&](uint64_t offset) {
                    return SkipZerosOfNewGuest(header, image_fd, offset);
                  },
              .owner = options.owner})
      .status();
}

Memory MemoryOf(const GuestMemory& memory) {
  return {.data = memory.page(0),
          .bytes = memory.bytes(),
          .fd = memory.fd(),
          .fd_offset = memory.offset()};
}

absl::Status GuestVolume::Persist(absl::FunctionRef<absl::Status()> call) {
  for (;;) {
    absl::Status status = call();
    const bool may_pass = absl::IsUnavailable(status) ||
                          absl::IsDeadlineExceeded(status) ||
                          absl::IsResourceExhausted(status);
    if (!may_pass || is_abandoned_ || observer_->ShouldStop()) return status;
    WHALE_RETURN_IF_ERROR(observer_->CheckTurn());
    observer_->OnRetry(status);
    absl::SleepFor(absl::Milliseconds(100));
  }
}

absl::Status GuestVolume::Register(const GuestMemory& memory) {
  return volume_->Register(MemoryOf(memory));
}

absl::Status GuestVolume::Read(uint64_t offset, std::span<char> buffer) {
  return Persist([&] { return volume_->Read(offset, buffer); });
}

absl::Status GuestVolume::Write(uint64_t offset, std::string_view bytes) {
  return Persist([&] { return volume_->Write(offset, bytes); });
}

absl::Status GuestVolume::WriteInPlace(uint64_t offset,
                                       std::string_view bytes) {
  return Persist([&] { return volume_->WriteInPlace(offset, bytes); });
}

absl::Status GuestVolume::Zero(uint64_t offset, uint64_t bytes) {
  return Persist([&] { return volume_->Zero(offset, bytes); });
}

absl::Status GuestVolume::Commit() {
  uint64_t number = 0;
  WHALE_RETURN_IF_ERROR(Persist([&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(number, volume_->Commit());
    return absl::OkStatus();
  }));
  return Persist([&] { return volume_->Wait(number); });
}

}  // namespace whale::vm
