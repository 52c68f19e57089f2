#include "tools/records/early_end.h"

#include <sys/stat.h>

#include <optional>
#include <utility>

#include "common/status_macros.h"

namespace whale::tools {

bool IsPipe(const InputFile& file) {
  struct stat status;
  return fstat(file.fd(), &status) == 0 &&
         (S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode));
}

ByteSource WarnOfEarlyEnd(ByteSource source, bool has_lines, Warn warn) {
  return [source = std::move(source), has_lines, warn = std::move(warn),
          last = std::optional<char>()](
             char* to, size_t max_bytes) mutable -> absl::StatusOr<size_t> {
    WHALE_ASSIGN_OR_RETURN(const size_t got, source(to, max_bytes));
    if (got > 0) {
      last = to[got - 1];
      return got;
    }
    if (!last) {
      warn(
          "the input is empty; check that the command that wrote it has "
          "succeeded");
    } else if (has_lines && last != '\n' && last != '\r') {
      warn(
          "the last line has no newline; if the input was cut off, that record "
          "is incomplete, and later ones are missing");
    }
    last = '\n';  // a reader may ask again
    return got;
  };
}

ByteSource RefuseCutLine(ByteSource source) {
  return [source = std::move(source), last = '\n'](
             char* to, size_t max_bytes) mutable -> absl::StatusOr<size_t> {
    WHALE_ASSIGN_OR_RETURN(const size_t got, source(to, max_bytes));
    if (got > 0) last = to[got - 1];
    if (got > 0 || last == '\n' || last == '\r') return got;
    return absl::InvalidArgumentError(
        "the pipe ends within a line, which is not used; check that the "
        "command that wrote it has succeeded. If the line is complete, end it "
        "with a newline, as `awk 1` does");
  };
}

}  // namespace whale::tools
