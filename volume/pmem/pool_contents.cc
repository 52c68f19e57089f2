#include "volume/pmem/pool_contents.h"

#include <unistd.h>

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "common/input_file.h"
#include "common/sparse_file.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::volume::pmem {
namespace {

constexpr uint64_t kCopyBytes = 4 * kMiB;
// In place of the pool's header until the rest is there.
constexpr std::string_view kUploading = "Whale: incomplete copy of a pool";

bool HasOnlyZeros(std::string_view bytes) {
  return bytes.find_first_not_of('\0') == std::string_view::npos;
}

absl::Status ReadExactly(InputFile& file, std::string* buffer) {
  for (size_t at = 0; at < buffer->size();) {
    WHALE_ASSIGN_OR_RETURN(const size_t length,
                           file.Read(&(*buffer)[at], buffer->size() - at));
    if (length == 0) {
      return absl::InvalidArgumentError(absl::StrCat(
          file.name(), " is shorter than its pool; give the complete file"));
    }
    at += length;
  }
  return absl::OkStatus();
}

absl::Status WritePagesWithData(Volume* volume, uint64_t offset,
                                std::string_view bytes) {
  for (size_t at = 0; at < bytes.size(); at += Volume::kPageBytes) {
    const std::string_view page = bytes.substr(at, Volume::kPageBytes);
    if (HasOnlyZeros(page)) continue;
    WHALE_RETURN_IF_ERROR(volume->Write(offset + at, page));
  }
  return volume->Commit().status();
}

}  // namespace

absl::StatusOr<Contents> PeekContents(const ClientOptions& client,
                                      const std::string& name) {
  std::optional<Contents> by_first_page;
  bool has_data = false;
  bool is_uploading = false;
  const auto write = [&](uint64_t offset, std::string_view bytes) {
    if (HasOnlyZeros(bytes)) return absl::OkStatus();
    has_data = true;
    if (offset != 0) return absl::OkStatus();
    // The export may bring a newer first page later.
    is_uploading = bytes.starts_with(kUploading);
    if (is_uploading) return absl::OkStatus();
    by_first_page =
        bytes.starts_with("PMEMOBJ") ? Contents::kPool : Contents::kOther;
    return absl::CancelledError("the first page has decided");
  };
  const absl::Status status =
      Volume::Export(
          client, {.name = name,
                   .begin = [](const VolumeInfo&) { return absl::OkStatus(); },
                   .write = write,
                   .zero = [](uint64_t, uint64_t) { return absl::OkStatus(); }})
          .status();
  if (by_first_page.has_value()) return *by_first_page;
  WHALE_RETURN_IF_ERROR(status);
  return has_data && !is_uploading ? Contents::kOther : Contents::kNothing;
}

absl::StatusOr<std::optional<PoolHeader>> ReadPoolHeader(Volume* volume) {
  std::string bytes(std::min(kPoolHeaderBytes, volume->size()), '\0');
  WHALE_RETURN_IF_ERROR(volume->Read(0, bytes));
  std::optional<PoolHeader> header = ParsePoolHeader(bytes);
  if (header.has_value()
          ? header->pool_bytes <= volume->size()
          : HasOnlyZeros(bytes) || bytes.starts_with(kUploading)) {
    return header;
  }
  return NoCompletePool(volume->info().name);
}

absl::Status NoCompletePool(const std::string& name) {
  return absl::FailedPreconditionError(
      absl::StrCat("volume ", name,
                   " has no complete libpmemobj pool of PMDK 1.7 or later; "
                   "name another with --volume"));
}

absl::Status UploadPool(const std::string& path, uint64_t pool_bytes,
                        Volume* volume, const VolumeProgress& progress) {
  WHALE_ASSIGN_OR_RETURN(InputFile file, InputFile::Open(path));
  std::string header(kPoolHeaderBytes, '\0');
  WHALE_RETURN_IF_ERROR(ReadExactly(file, &header));
  EraseShutdownState(header);
  std::string buffer(kUploading.size(), '\0');
  WHALE_RETURN_IF_ERROR(volume->Read(0, buffer));
  if (buffer == kUploading) WHALE_RETURN_IF_ERROR(volume->Zero(0, pool_bytes));
  WHALE_RETURN_IF_ERROR(volume->Write(0, kUploading));
  for (uint64_t at = header.size(); at < pool_bytes; at += buffer.size()) {
    at = SkipHole(file.fd(), at) / Volume::kPageBytes * Volume::kPageBytes;
    if (at >= pool_bytes) break;
    lseek(file.fd(), static_cast<off_t>(at), SEEK_SET);
    if (progress) WHALE_RETURN_IF_ERROR(progress(at, pool_bytes));
    buffer.resize(std::min(kCopyBytes, pool_bytes - at));
    WHALE_RETURN_IF_ERROR(ReadExactly(file, &buffer));
    WHALE_RETURN_IF_ERROR(WritePagesWithData(volume, at, buffer));
  }
  WHALE_RETURN_IF_ERROR(volume->Write(0, header));
  WHALE_ASSIGN_OR_RETURN(const uint64_t number, volume->Commit());
  return volume->Wait(number);
}

}  // namespace whale::volume::pmem
