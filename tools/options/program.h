// The `whale` program as a table of commands: splits the command line, resolves
// flags, runs the command, and turns what goes wrong into one line on standard
// error and an exit code.
#ifndef WHALE_TOOLS_OPTIONS_PROGRAM_H_
#define WHALE_TOOLS_OPTIONS_PROGRAM_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "tools/options/options.h"

namespace whale::tools {

inline constexpr int kExitOk = 0;
inline constexpr int kExitNo = 1;     // not found, or the comparison failed
inline constexpr int kExitError = 2;  // anything else

// "whale: <message>" on standard error; returns kExitError.
int PrintError(const absl::Status& status);
// The same, but kExitNo for the answers kNotFound and kFailedPrecondition.
int PrintOutcome(const absl::Status& status);
// Prints that --`flag` has no effect, if `is_unused`. `when`: "without --wait".
void WarnIfUnused(bool is_unused, const std::string& flag,
                  const std::string& when);

struct Command {
  Command(CLI::App* app, const std::string& name)
      : app(app), options(app, name) {}
  CLI::App* app;
  Options options;
  std::function<int()> run;
  // What to do instead of a flag that people know from a similar program.
  std::map<std::string, std::string> flag_hints;
};

class Program {
 public:
  Program();
  ~Program();

  // `add` adds commands that begin with `word`. Main calls it only if it needs
  // them, because the flags of all commands take milliseconds to define.
  void Offer(std::string_view word, void (*add)(Program&));

  // `words`: "get", "bench ycsb". The reference stays valid.
  Command& Add(const std::string& words, const std::string& summary,
               const std::string& details = "");

  // Says what the commands that begin with `words` have in common.
  void Group(const std::string& words, const std::string& summary);
  // `whale --help` lists the commands that are offered next under this heading.
  void BeginTopic(const std::string& heading) { topic_ = heading; }

  // Returns the exit code: kExitError also if output could not be written.
  int Main(int argc, const char* const* argv, const Environment& environment);

 private:
  struct Offered {
    std::string word;
    std::string topic;
    void (*add)(Program&);  // null once it was called
  };

  // Adds the offered commands that begin with `word`, or all without one.
  void AddOffered(std::optional<std::string_view> word = std::nullopt);
  // The app of a command, or of a group of them such as "bench"; made when
  // there is none yet.
  CLI::App* AppOf(const std::string& words);
  absl::Status Resolve(Command& command, const Environment& environment);
  // Warns of each variable that no command reads, and that is nearly one of
  // `command`. Scripts have variables of their own, so others get no warning.
  // Fails if the command might change other data than its user has meant.
  absl::Status CheckSpellingOfVariables(const Command& command);
  // Options::command_line of the command that the arguments begin with.
  std::vector<std::string>* CommandLineOf(int argc, const char* const* argv);
  // kParsed, or the exit code after help, version or an error.
  int Parse(int argc, const char* const* argv);
  int Run(const Environment& environment);
  // Names a word of the command line (`words`) that should not be there, and
  // what it may mean.
  std::string Unexpected(const Command* command,
                         const std::vector<std::string>& words) const;
  std::string UnknownFlag(const Command& command, const std::string& word,
                          const std::vector<std::string>& words) const;
  std::string UnknownCommand(const std::string& word) const;
  Command* Parsed();

  std::unique_ptr<CLI::App> app_;
  std::map<std::string, CLI::App*> apps_;  // by words; owned by app_
  std::deque<Command> commands_;
  std::vector<Offered> offered_;
  std::string topic_ = "Subcommands";
};

// Runs the command that the arguments name; returns the exit code.
int RunWhale(int argc, char** argv);

// Each is in the directory of its subject, in a file that is named for it.
void RegisterAdmin(Program& program);
void RegisterDeclareLost(Program& program);
void RegisterRecover(Program& program);
void RegisterSplit(Program& program);
void RegisterBenchMirror(Program& program);
void RegisterBenchPersist(Program& program);
void RegisterBenchVerify(Program& program);
void RegisterBenchYcsb(Program& program);
void RegisterCas(Program& program);
void RegisterCoordinator(Program& program);
void RegisterDelete(Program& program);
void RegisterDev(Program& program);
void RegisterDoctor(Program& program);
void RegisterDump(Program& program);
void RegisterBackup(Program& program);
void RegisterRestore(Program& program);
void RegisterGet(Program& program);
void RegisterList(Program& program);
void RegisterScan(Program& program);
void RegisterLoad(Program& program);
void RegisterLock(Program& program);
void RegisterLog(Program& program);
void RegisterPut(Program& program);
void RegisterRedis(Program& program);
void RegisterServe(Program& program);
void RegisterStatus(Program& program);
void RegisterTtl(Program& program);
void RegisterUsage(Program& program);
void RegisterTop(Program& program);
void RegisterVm(Program& program);
void RegisterVolume(Program& program);
void RegisterVolumeRun(Program& program);
void RegisterVolumeServe(Program& program);
void RegisterWatch(Program& program);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_OPTIONS_PROGRAM_H_
