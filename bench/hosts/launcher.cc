#include "bench/hosts/launcher.h"

#include <algorithm>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "common/address.h"
#include "common/own_program.h"

namespace whale::bench {
namespace {

std::string ShellWord(const std::string& word) {
  return absl::StrCat("'", absl::StrReplaceAll(word, {{"'", "'\\''"}}), "'");
}

// Neither a shell nor the launcher can take it for anything else.
bool IsPlainName(const std::string& name) {
  return !name.empty() && name[0] != '-' &&
         std::all_of(name.begin(), name.end(), [](char c) {
           return absl::ascii_isalnum(c) || absl::StrContains("._-:@%", c);
         });
}

}  // namespace

absl::StatusOr<Host> ParseBenchHost(const std::string& text) {
  const size_t equals = text.find('=');
  Host host{.name = text.substr(0, equals)};
  host.address =
      text.substr((equals == std::string::npos ? text.rfind('@') : equals) + 1);
  if (IsPlainName(host.name) && IsPlainName(host.address)) return host;
  return absl::InvalidArgumentError(
      absl::StrCat("\"", MayHavePassword(text) ? WithoutPassword(text) : text,
                   "\" is not a host; write NAME, USER@NAME or NAME=ADDRESS"));
}

std::string Launcher::Program() const {
  return program.empty() ? OwnProgramFile().string() : program;
}

absl::StatusOr<std::string> Launcher::CommandFor(const Host& host) const {
  if (!absl::StrContains(command, "{host}")) {
    return absl::InvalidArgumentError(
        "--launch must contain {host}, as in 'ssh {host}'");
  }
  return absl::StrReplaceAll(command, {{"{host}", host.name}}) + " sh";
}

std::string Launcher::Script(const std::vector<std::string>& arguments) const {
  std::error_code ignored;
  std::string script =
      absl::StrCat("cd ", ShellWord(std::filesystem::current_path(ignored)),
                   " 2>/dev/null; exec ", ShellWord(Program()));
  for (const std::string& argument : arguments) {
    absl::StrAppend(&script, " ", ShellWord(argument));
  }
  return script + "\n";
}

}  // namespace whale::bench
