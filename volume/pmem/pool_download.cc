#include "volume/pmem/pool_download.h"

#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/file_extents.h"
#include "common/sparse_file.h"
#include "common/status_macros.h"
#include "volume/core/extents.h"
#include "volume/pmem/pool_contents.h"

namespace whale::volume::pmem {
namespace {

constexpr int kMaxDownloadTries = 2;

class PoolTarget {
 public:
  PoolTarget(const std::string* path, PoolDownload* download)
      : path_(path), download_(download), fd_(download->file.fd()) {}

  absl::Status Begin(const VolumeInfo& info) {
    download_->is_exact = ++tries_ <= kMaxDownloadTries;
    if (!download_->is_exact) return absl::CancelledError("it is too busy");
    download_->info = info;
    header_.assign(kPoolHeaderBytes, '\0');
    return Result(ftruncate(fd_, 0) == 0);
  }

  absl::Status Write(const Piece& piece) {
    Extents change;
    change.Assign(piece);
    change.CopyTo(0, header_);
    return Result(piece.data == nullptr
                      ? ZeroAt(fd_, piece.offset, piece.bytes)
                      : WriteAt(fd_, piece.offset, {piece.data, piece.bytes}));
  }

  absl::Status Finish() {
    const std::optional<PoolHeader> header = ParsePoolHeader(header_);
    if (!header || header->pool_bytes > download_->info.bytes) {
      return download_->is_exact ? NoCompletePool(download_->info.name)
                                 : absl::OkStatus();
    }
    download_->header = header;
    EraseShutdownState(header_);  // an imported file has one
    const auto bytes = static_cast<off_t>(header->pool_bytes);
    // A store to a hole would end the program if the file system is full.
    return Result(WriteAt(fd_, 0, header_) && ftruncate(fd_, bytes) == 0 &&
                  Allocate(bytes));
  }

 private:
  // Sets errno if it returns false.
  bool Allocate(off_t bytes) const {
    if (fallocate(fd_, 0, 0, bytes) == 0 || errno == EOPNOTSUPP) return true;
    if (errno == ENOSPC || errno == EDQUOT) {
      errno = AllocateHoles(fd_, 0, bytes);
    }
    return errno == 0;
  }

  absl::Status Result(bool is_ok) const {
    if (is_ok) return absl::OkStatus();
    return absl::UnavailableError(
        absl::StrCat("cannot write ", *path_, ": ", std::strerror(errno)));
  }

  const std::string* const path_;
  PoolDownload* const download_;
  const int fd_;
  int tries_ = 0;
  std::string header_;
};

}  // namespace

absl::StatusOr<PoolDownload> DownloadPool(const Settings& settings,
                                          const VolumeProgress& progress) {
  WHALE_ASSIGN_OR_RETURN(ReplacementFile file,
                         ReplacementFile::Create(settings.pool_path, 0600));
  PoolDownload download{.file = std::move(file)};
  PoolTarget target(&settings.pool_path, &download);
  const absl::StatusOr<VolumeInfo> info = Volume::Export(
      settings.client,
      {.name = settings.volume.name,
       .begin = [&](const VolumeInfo& found) { return target.Begin(found); },
       .write =
           [&](uint64_t offset, std::string_view bytes) {
             return target.Write({offset, bytes.size(), bytes.data()});
           },
       .zero =
           [&](uint64_t offset, uint64_t bytes) {
             return target.Write({offset, bytes});
           },
       .progress = progress});
  if (download.is_exact) {
    WHALE_ASSIGN_OR_RETURN(download.info, info);
  }
  WHALE_RETURN_IF_ERROR(target.Finish());
  return download;
}

}  // namespace whale::volume::pmem
