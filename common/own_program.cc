#include "common/own_program.h"

#include <sys/auxv.h>

#include <system_error>

#include "absl/strings/strip.h"
#include "common/check.h"

namespace whale {
namespace {

constexpr char kExecutedFile[] = "/proc/self/exe";

// The kernel has loaded no interpreter if it executed the loader itself.
bool RunsThroughLoader() { return getauxval(AT_BASE) == 0; }

std::vector<std::string>& KeptArguments() {
  static std::vector<std::string> arguments;
  return arguments;
}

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

void KeepOwnArguments(int argc, const char* const* argv) {
  KeptArguments().assign(argv, argv + argc);
}

const std::vector<std::string>& OwnArguments() {
  WHALE_CHECK(!KeptArguments().empty());
  return KeptArguments();
}

}  // namespace whale
