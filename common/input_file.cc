#include "common/input_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <utf8.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <map>
#include <mutex>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/append_read.h"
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

// A password may contain a dot, too. So in a text that does not begin like a
// path, only the usual extensions count.
bool HasFileExtension(const std::string& path) {
  constexpr std::string_view kUsual[] = {
      ".cer",  ".cert",   ".conf",  ".crt",    ".env",
      ".json", ".key",    ".pass",  ".pem",    ".pwd",
      ".txt",  ".secret", ".token", ".tokens", ".password"};
  constexpr size_t kMaxExtensionBytes = 9;
  const std::string extension = std::filesystem::path(path).extension();
  if (extension.size() < 2 || extension.size() > kMaxExtensionBytes ||
      !std::all_of(extension.begin() + 1, extension.end(),
                   absl::ascii_isalnum) ||
      path.find('\n') != std::string::npos || MayHavePassword(path)) {
    return false;
  }
  return std::ranges::count(kUsual, extension) > 0 || path.starts_with("./") ||
         path.starts_with("../") ||
         (path.starts_with('/') && extension.size() <= 5);
}

struct Origins {
  std::mutex mutex;
  std::map<std::string, std::string> by_path;  // absolute
};

Origins& AllOrigins() {
  static auto* const origins = new Origins;
  return *origins;
}

std::string AbsoluteText(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::absolute(path, ignored);
}

std::string OriginText(const std::string& path) {
  Origins& origins = AllOrigins();
  const std::lock_guard lock(origins.mutex);
  const auto found = origins.by_path.find(AbsoluteText(path));
  if (found == origins.by_path.end()) return "";
  return absl::StrCat(" (from ", found->second, ")");
}

enum class TextEncoding : uint8_t { kUtf8, kUtf16Le, kUtf16Be, kUtf32 };

struct ByteOrderMark {
  std::string_view bytes;
  TextEncoding encoding;
};
// The first match counts, since the mark of UTF-32 begins with that of UTF-16.
constexpr ByteOrderMark kByteOrderMarks[] = {
    {{"\xFF\xFE\0\0", 4}, TextEncoding::kUtf32},
    {"\xFF\xFE", TextEncoding::kUtf16Le},
    {"\xFE\xFF", TextEncoding::kUtf16Be},
    {"\xEF\xBB\xBF", TextEncoding::kUtf8}};

ByteOrderMark MarkOfText(std::string_view bytes) {
  for (const ByteOrderMark& mark : kByteOrderMarks) {
    if (bytes.starts_with(mark.bytes)) return mark;
  }
  return {"", TextEncoding::kUtf8};
}

bool MayGrowIntoMark(std::string_view bytes) {
  return std::ranges::any_of(kByteOrderMarks, [&](const ByteOrderMark& mark) {
    return mark.bytes.size() > bytes.size() && mark.bytes.starts_with(bytes);
  });
}

// The source that DecodeText returns.
class TextDecoder {
 public:
  explicit TextDecoder(ByteSource source) : source_(std::move(source)) {}

  absl::StatusOr<size_t> operator()(char* to, size_t most_bytes) {
    if (!has_begun_) WHALE_RETURN_IF_ERROR(Begin());
    while (position_ == text_.size() && !is_at_end_) {
      if (encoding_ == TextEncoding::kUtf8) return source_(to, most_bytes);
      WHALE_RETURN_IF_ERROR(ReadPiece());
      WHALE_RETURN_IF_ERROR(ConvertPiece());
    }
    const size_t count = text_.copy(to, most_bytes, position_);
    position_ += count;
    return count;
  }

 private:
  static constexpr size_t kPieceBytes = 64 * kKiB;

  absl::Status Begin() {
    // A pipe may give the mark byte by byte.
    while (!is_at_end_ && MayGrowIntoMark(bytes_)) {
      WHALE_RETURN_IF_ERROR(ReadPiece());
    }
    const ByteOrderMark mark = MarkOfText(bytes_);
    if (mark.encoding == TextEncoding::kUtf32) {
      return absl::InvalidArgumentError("the text is UTF-32; save it as UTF-8");
    }
    has_begun_ = true;
    encoding_ = mark.encoding;
    bytes_.erase(0, mark.bytes.size());
    if (encoding_ != TextEncoding::kUtf8) return ConvertPiece();
    text_.swap(bytes_);
    return absl::OkStatus();
  }

  absl::Status ReadPiece() {
    const auto got = AppendRead(&bytes_, kPieceBytes, source_);
    is_at_end_ = got.ok() && *got == 0;
    return got.status();
  }

  absl::Status ConvertPiece() {
    const size_t high = encoding_ == TextEncoding::kUtf16Le ? 1 : 0;
    std::u16string units(bytes_.size() / 2, 0);
    for (size_t i = 0; i < units.size(); ++i) {
      units[i] = static_cast<char16_t>(
          static_cast<uint8_t>(bytes_[2 * i + high]) * 256 +
          static_cast<uint8_t>(bytes_[2 * i + 1 - high]));
    }
    // The piece may end between the two surrogates of a pair.
    if (!units.empty() && units.back() >= 0xD800 && units.back() < 0xDC00) {
      units.pop_back();
    }
    bytes_.erase(0, 2 * units.size());
    text_.clear();
    position_ = 0;
    const bool is_valid = AppendUtf16(units, &text_);
    line_ += static_cast<uint64_t>(std::ranges::count(text_, '\n'));
    if (is_valid && (bytes_.empty() || !is_at_end_)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("line ", line_,
                     " is not valid UTF-16; the file may be cut off, or mix "
                     "encodings; save it as UTF-8"));
  }

  ByteSource source_;
  TextEncoding encoding_ = TextEncoding::kUtf8;
  bool has_begun_ = false;
  bool is_at_end_ = false;
  std::string bytes_;    // read, and not yet converted
  std::string text_;     // converted
  size_t position_ = 0;  // in text_, of the first byte not yet returned
  uint64_t line_ = 1;    // at the end of text_
};

}  // namespace

absl::StatusOr<InputFile> InputFile::Open(const std::string& path) {
  FileDescriptor fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd.valid()) {
    const std::string_view reason = ReasonOf(errno);
    // A URL with a wrong scheme is taken for the name of a file.
    const bool is_address = !path.starts_with('/') && MayHavePassword(path);
    return CannotRead(
        (is_address ? WithoutPassword(path) : path) + OriginText(path), reason);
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

ByteSource DecodeText(ByteSource source) {
  return TextDecoder(std::move(source));
}

absl::StatusOr<std::string> DecodeWholeText(std::string_view bytes) {
  TextDecoder decoder([&bytes](char* to, size_t most_bytes) {
    const size_t count = bytes.copy(to, most_bytes);
    bytes.remove_prefix(count);
    return absl::StatusOr<size_t>(count);
  });
  std::string text;
  char piece[4 * kKiB];
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const size_t got, decoder(piece, sizeof(piece)));
    if (got == 0) return text;
    text.append(piece, got);
  }
}

bool BeginsWithByteOrderMark(std::string_view bytes) {
  return !MarkOfText(bytes).bytes.empty();
}

bool AppendUtf16(std::u16string_view units, std::string* text) {
  try {
    utf8::utf16to8(units.begin(), units.end(), std::back_inserter(*text));
    return true;
  } catch (const utf8::exception&) {
    return false;
  }
}

absl::StatusOr<std::string> ReadText(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(const std::string bytes, ReadBinary(path));
  absl::StatusOr<std::string> text = DecodeWholeText(bytes);
  if (text.ok()) return text;
  return CannotRead(path, std::string(text.status().message()));
}

absl::StatusOr<std::string> ReadBinary(const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(InputFile file, InputFile::Open(path));
  std::string bytes;
  size_t got = 0;
  do {
    const size_t had = bytes.size();
    if (had > kMostTextBytes) {
      return CannotRead(path,
                        "it is larger than 16 MiB; is it the right file?");
    }
    WHALE_ASSIGN_OR_RETURN(
        got, AppendRead(&bytes, 64 * kKiB,
                        std::bind_front(&InputFile::Read, &file)));
  } while (got > 0);
  return bytes;
}

absl::Status CheckSecretPath(std::string_view option, const std::string& path) {
  struct stat info;
  if (stat(path.c_str(), &info) == 0) return absl::OkStatus();
  const int error = errno;
  const std::string origin = OriginText(path);
  if (HasFileExtension(path)) {
    return CannotRead(absl::StrCat(std::string(option), " ", path, origin),
                      ReasonOf(error));
  }
  std::filesystem::path directory = std::filesystem::path(path).parent_path();
  while (directory.has_relative_path() && stat(directory.c_str(), &info) != 0) {
    directory = directory.parent_path();
  }
  return CannotRead(
      absl::StrCat(std::string(option), " ", (directory / "***").string(),
                   origin),
      absl::StrCat(
          std::string(ReasonOf(error)),
          error == EACCES ? "" : "; give the path of a file, not its contents",
          " (*** hides the part that was not found, which may be a "
          "secret)"));
}

void NoteOrigin(const std::string& path, const std::string& origin) {
  Origins& origins = AllOrigins();
  const std::lock_guard lock(origins.mutex);
  origins.by_path[AbsoluteText(path)] = origin;
}

}  // namespace whale
