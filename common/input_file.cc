#include "common/input_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale {
namespace {

// More is not the configuration, certificate or token that was meant.
constexpr size_t kMostTextBytes = 16 * kMiB;

absl::Status CannotRead(const std::string& name, std::string_view reason) {
  return absl::InvalidArgumentError(
      absl::StrCat("cannot read ", name, ": ", std::string(reason)));
}

std::string_view ReasonOf(int error) {
  return error == EISDIR ? "is a directory" : std::strerror(error);
}

}  // namespace

absl::StatusOr<InputFile> InputFile::Open(const std::string& path) {
  FileDescriptor fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd.valid()) {
    const std::string_view reason = ReasonOf(errno);
    // A URL with a wrong scheme is taken for the name of a file.
    const bool is_address = !path.starts_with('/') && MayHavePassword(path);
    return CannotRead(is_address ? WithoutPassword(path) : path, reason);
  }
  // Before anything else is done for it; Read would say so much later.
  struct stat info;
  if (fstat(fd.get(), &info) == 0 && S_ISDIR(info.st_mode)) {
    return CannotRead(path, ReasonOf(EISDIR));
  }
  return InputFile(std::move(fd), path);
}

absl::StatusOr<InputFile> InputFile::OpenOrStandardInput(
    const std::string& path) {
  if (path != "-") return Open(path);
  const std::string name = "standard input";
  FileDescriptor fd(fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0));
  if (!fd.valid()) return CannotRead(name, ReasonOf(errno));
  return InputFile(std::move(fd), name);
}

absl::StatusOr<size_t> InputFile::Read(char* to, size_t most_bytes) {
  while (true) {
    const ssize_t got = read(fd_.get(), to, most_bytes);
    if (got >= 0) return static_cast<size_t>(got);
    if (errno != EINTR) return CannotRead(name_, ReasonOf(errno));
  }
}

absl::StatusOr<size_t> ByteOrderMarkBytes(std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF")) return 3;
  if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF")) {
    return absl::InvalidArgumentError(
        "the text is UTF-16, not UTF-8; save it as UTF-8");
  }
  return 0;
}

absl::StatusOr<std::string> ReadText(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(InputFile file, InputFile::Open(path));
  std::string text;
  size_t got = 0;
  do {
    const size_t had = text.size();
    if (had > kMostTextBytes) {
      return CannotRead(path,
                        "it is larger than 16 MiB; is it the right file?");
    }
    text.resize(had + 64 * kKiB);
    WHALE_ASSIGN_OR_RETURN(got, file.Read(text.data() + had, 64 * kKiB));
    text.resize(had + got);
  } while (got > 0);
  const auto mark = ByteOrderMarkBytes(text);
  if (!mark.ok()) {
    return CannotRead(path, std::string(mark.status().message()));
  }
  return text.substr(*mark);
}

absl::Status CheckSecretPath(std::string_view option, const std::string& path) {
  struct stat info;
  if (stat(path.c_str(), &info) == 0) return absl::OkStatus();
  const std::string_view reason = ReasonOf(errno);
  std::filesystem::path directory = std::filesystem::path(path).parent_path();
  while (directory.has_relative_path() && stat(directory.c_str(), &info) != 0) {
    directory = directory.parent_path();
  }
  return CannotRead(
      absl::StrCat(std::string(option), " ", (directory / "***").string()),
      absl::StrCat(std::string(reason),
                   "; give the path of a file, not its contents (*** hides the "
                   "part that was not found, which may be a secret)"));
}

absl::Status CheckCertificatePath(std::string_view option,
                                  const std::string& path) {
  const bool is_name = path.ends_with(".pem") || path.ends_with(".crt");
  return is_name ? absl::OkStatus() : CheckSecretPath(option, path);
}

}  // namespace whale
