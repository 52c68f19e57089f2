#include "common/own_program.h"

#include <sys/auxv.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "common/input_file.h"
#include "common/status_macros.h"

namespace whale {
namespace {

constexpr char kExecutedFile[] = "/proc/self/exe";

// The kernel has loaded no interpreter if it executed the loader itself.
bool RunsThroughLoader() { return getauxval(AT_BASE) == 0; }

}  // namespace

std::string OwnProgram() {
  return RunsThroughLoader() ? OwnProgramFile().string() : kExecutedFile;
}

std::filesystem::path OwnProgramFile() {
  std::error_code error;
  const std::string link = std::filesystem::read_symlink(kExecutedFile, error);
  std::filesystem::path file =
      std::string(absl::StripSuffix(link, " (deleted)"));
  if (error || !RunsThroughLoader()) return file;
  return file.parent_path().parent_path() / "bin" / file.filename();
}

absl::StatusOr<std::vector<std::string>> OwnArguments() {
  WHALE_ASSIGN_OR_RETURN(const std::string text,
                         ReadText("/proc/self/cmdline"));
  std::vector<std::string> arguments = absl::StrSplit(text, '\0');
  arguments.pop_back();  // each ends with a zero
  const auto name =
      std::find(arguments.begin(), arguments.end(), program_invocation_name);
  if (name != arguments.end()) arguments.erase(arguments.begin(), name);
  return arguments;
}

}  // namespace whale
