// The one way to read files that people name: keys and values, configuration,
// certificates, tokens. It is also the one place that decodes text.
//
// Thread-safety: none. Errors: kInvalidArgument, "cannot read NAME: REASON",
// also for directories and for errors in the middle of a file.
#ifndef WHALE_COMMON_INPUT_FILE_H_
#define WHALE_COMMON_INPUT_FILE_H_

#include <cstddef>
#include <functional>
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

// Reads at most `most_bytes` to `to` and returns how many; 0 at the end.
using ByteSource =
    std::function<absl::StatusOr<size_t>(char* to, size_t most_bytes)>;

// Returns the text of `source` without its byte order mark. If the mark is that
// of UTF-16, the text is converted to UTF-8, a piece at a time. All other bytes
// pass unchanged. Errors: those of the source; kInvalidArgument (UTF-32, or
// malformed UTF-16), which does not name the file.
ByteSource DecodeText(ByteSource source);
// The same for a text that is already in memory.
absl::StatusOr<std::string> DecodeWholeText(std::string_view bytes);
// Returns true if DecodeText would take the first of `bytes` for a mark.
bool BeginsWithByteOrderMark(std::string_view bytes);
// Appends `units` to `text` as UTF-8. Returns false at a surrogate that is not
// part of a pair.
bool AppendUtf16(std::u16string_view units, std::string* text);

// The text of a small file (at most 16 MiB), as DecodeText returns it.
absl::StatusOr<std::string> ReadText(const std::string& path);
// The bytes of a small file (at most 16 MiB) that is not text.
absl::StatusOr<std::string> ReadBinary(const std::string& path);

// Fails if `path`, the value of an option for a file with a key, token,
// password or certificate, does not exist. The value may then be a secret. So
// unless it ends in a file extension, the error has only the option's name and
// the longest directory that exists.
absl::Status CheckSecretPath(std::string_view option, const std::string& path);

// Makes the errors about the file `path` say where that value came from, such
// as a variable. Safe from any thread.
void NoteOrigin(const std::string& path, const std::string& origin);

}  // namespace whale

#endif  // WHALE_COMMON_INPUT_FILE_H_
