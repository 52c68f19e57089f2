// How the running program finds and starts itself.
//
// Do not read /proc/self/exe or /proc/self/cmdline for that. In the release
// archive, the script bin/NAME runs the program through a dynamic loader of its
// own, libexec/NAME, and both files describe that loader.
//
// Thread-safety: KeepOwnArguments before other threads start, the rest from any
// thread.
#ifndef WHALE_COMMON_OWN_PROGRAM_H_
#define WHALE_COMMON_OWN_PROGRAM_H_

#include <filesystem>
#include <string>
#include <vector>

namespace whale {

// The path that a child of this process executes to become this program. Except
// in the archive, it still starts this release after an upgrade of the file.
// It is not valid in other programs, such as ssh or a shell.
std::string OwnProgram();

// The absolute path by which any process starts this program. Installed files
// are found relative to it. Empty without /proc.
std::filesystem::path OwnProgramFile();

// Copies the arguments of main().
void KeepOwnArguments(int argc, const char* const* argv);
// Those arguments, with the program's name. REQUIRES: main() has kept them.
const std::vector<std::string>& OwnArguments();

}  // namespace whale

#endif  // WHALE_COMMON_OWN_PROGRAM_H_
