// The one way to write a file that may exist already: beside it, synced, then
// renamed. So the old file stays whole until the new one is, whatever happens.
// A killed process leaves no part of the new file, where the file system has
// files without a name (O_TMPFILE).
//
// Devices and pipes (/dev/stdout) are written directly.
//
// Thread-safety: none. Errors: kUnavailable, "cannot write PATH: REASON".
#ifndef WHALE_COMMON_REPLACEMENT_FILE_H_
#define WHALE_COMMON_REPLACEMENT_FILE_H_

#include <sys/types.h>

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/file_descriptor.h"

namespace whale {

// Some file systems, such as SMB mounts, cannot sync a directory. A backup or
// an export may be written there, but nothing that must survive a power loss.
enum class DirectorySync : bool { kRequired, kIfSupported };

class ReplacementFile {
 public:
  // Readable by others as the old file was; a new one as `mode` and the umask
  // say, and with the owner that common/ownership.h gives it.
  static absl::StatusOr<ReplacementFile> Create(const std::string& path,
                                                mode_t mode = 0666);
  ReplacementFile(ReplacementFile&& other) noexcept;
  ReplacementFile& operator=(ReplacementFile&&) = delete;
  // Without Commit the old file stays.
  ~ReplacementFile();

  // Buffers; an error may show later, in Commit at the latest.
  absl::Status Write(std::string_view bytes);
  // The file is durable under its name when this returns ok. Call it once.
  absl::Status Commit(DirectorySync sync = DirectorySync::kRequired);
  // For writes at offsets, in place of Write. It cannot be read.
  int fd() const { return fd_.get(); }

 private:
  ReplacementFile(std::string path, FileDescriptor fd, bool direct)
      : path_(std::move(path)), fd_(std::move(fd)), direct_(direct) {}
  absl::Status Flush();
  bool GiveName();

  std::string path_;
  FileDescriptor fd_;
  bool direct_;  // replaces nothing: a device or pipe
  bool is_new_ = false;
  std::string beside_;  // name until Commit, if it has one
  std::string buffer_;
};

// The whole file at once.
absl::Status ReplaceFile(const std::string& path, std::string_view text,
                         mode_t mode = 0666,
                         DirectorySync sync = DirectorySync::kRequired);

// Makes the names in the directory of `path` durable.
absl::Status SyncDirectoryOf(const std::string& path,
                             DirectorySync sync = DirectorySync::kRequired);

}  // namespace whale

#endif  // WHALE_COMMON_REPLACEMENT_FILE_H_
