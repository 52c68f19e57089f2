// The one way to read files that people name: keys and values, configuration,
// certificates, tokens.
//
// Thread-safety: none. Errors: kInvalidArgument, "cannot read NAME: REASON",
// also for directories and for errors in the middle of a file.
#ifndef WHALE_COMMON_INPUT_FILE_H_
#define WHALE_COMMON_INPUT_FILE_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/file_descriptor.h"

namespace whale {

class InputFile {
 public:
  static absl::StatusOr<InputFile> Open(const std::string& path);
  // As Open, but "-" is standard input.
  static absl::StatusOr<InputFile> OpenOrStandardInput(const std::string& path);

  // Returns how many bytes were read, at most `most_bytes`; 0 at the end.
  absl::StatusOr<size_t> Read(char* to, size_t most_bytes);

  int fd() const { return fd_.get(); }
  // The path, or "standard input".
  const std::string& name() const { return name_; }

 private:
  InputFile(FileDescriptor fd, std::string name)
      : fd_(std::move(fd)), name_(std::move(name)) {}

  FileDescriptor fd_;
  std::string name_;
};

// Returns how many bytes at the beginning of a text are its UTF-8 byte order
// mark: 3 or 0. kInvalidArgument: the mark of UTF-16 or UTF-32, which nothing
// here reads.
absl::StatusOr<size_t> ByteOrderMarkBytes(std::string_view text);

// The text of a small file (at most 16 MiB), without its byte order mark.
absl::StatusOr<std::string> ReadText(const std::string& path);

// Fails if `path`, the value of an option for a file with a key, token or
// password, does not exist. The value may then be the secret itself, so the
// error has only the option's name and the longest directory that exists.
absl::Status CheckSecretPath(std::string_view option, const std::string& path);
// The same for a certificate, whose option may get the key by mistake. A value
// that ends like the name of such a file passes, so later errors show it.
absl::Status CheckCertificatePath(std::string_view option,
                                  const std::string& path);

}  // namespace whale

#endif  // WHALE_COMMON_INPUT_FILE_H_
