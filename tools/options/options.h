// The flags of one command and the four places their values come from.
//
// Command line before environment (WHALE_POOL_BYTES for --pool-bytes) before
// file (--config) before default. CLI11 splits the command line and prints the
// help; reading values, and the order of places, is done here, so that every
// error names the place and the cure.
//
// Kubernetes sets variables for every service (WHALE_PORT=tcp://10.0.0.1:7400
// for one named "whale"). They are no values of flags: ignored, with a warning.
//
// Ownership: what the flags write to outlives the Options.
#ifndef WHALE_TOOLS_OPTIONS_OPTIONS_H_
#define WHALE_TOOLS_OPTIONS_OPTIONS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "tools/options/config_file.h"
#include "tools/options/value_parse.h"

// CLI11's headers take ten seconds to compile, so few files include them.
namespace CLI {
class App;
class Option;
class OptionDefaults;
}  // namespace CLI

namespace whale::tools {

// The value of an environment variable, or nullopt.
using Environment =
    std::function<std::optional<std::string>(const std::string& name)>;
Environment ProcessEnvironment();

class Options {
 public:
  // Reads one value; errors need not name the flag.
  using Setter = std::function<absl::Status(std::string_view text)>;

  // While it lives, the help lists new flags under its title. Sections nest.
  class Section {
   public:
    Section(Options* options, const std::string& title);
    ~Section();
    Section(const Section&) = delete;
    Section& operator=(const Section&) = delete;

   private:
    CLI::OptionDefaults* defaults_;
    std::string outer_title_;
  };

  // `command`: its words joined by '.', as the tables of the file.
  Options(CLI::App* app, std::string command);
  // Without a command line: values come from a file or the environment.
  explicit Options(std::string command);

  // Names are without "--". The default is what the variable holds now.
  void AddFlag(const std::string& name, bool* value, const std::string& help);
  void AddString(const std::string& name, std::string* value,
                 const std::string& help);
  void AddPath(const std::string& name, std::string* value,
               const std::string& help);
  void AddList(const std::string& name, std::vector<std::string>* value,
               const std::string& help);
  void AddBytes(const std::string& name, uint64_t* value,
                const std::string& help);
  void AddDuration(const std::string& name, absl::Duration* value,
                   const std::string& help);
  template <typename T>
  void AddCount(const std::string& name, T* value, const std::string& help,
                uint64_t min = 0, uint64_t max = std::numeric_limits<T>::max());
  // HOST:PORT, or several with commas; "[::1]:PORT" for IPv6. `least_port`: 0
  // where port 0 stands for any free one.
  void AddAddress(const std::string& name, std::string* value,
                  const std::string& help, uint16_t least_port = 1);
  void AddAddresses(const std::string& name, std::vector<std::string>* value,
                    const std::string& help);
  // A host without a port; stored without brackets.
  void AddHost(const std::string& name, std::string* value,
               const std::string& help);
  // Anything else. `kind` and `default_text` are for the help.
  void Add(const std::string& name, const std::string& kind,
           const std::string& default_text, const std::string& help,
           Setter setter);

  // Gives the addresses that were added last a second name, which the help does
  // not list. It is only for the command line. If a variable or key of that
  // name has other addresses than the default, Resolve refuses to use the
  // default.
  void AddAlias(const std::string& alias);

  // For a flag whose default the command computes: the help shows `text`.
  void DescribeDefault(const std::string& name, const std::string& text);

  // If the list `name` is given several times, all of them count.
  void JoinRepeated(const std::string& name);

  // Resolve warns of those of `names` that are given, if `condition` then
  // holds. A name is that of a flag, or the title of a section.
  void IgnoredIf(std::vector<std::string> names, std::string why,
                 std::function<bool()> condition);
  // As IgnoredIf, for settings that serve many commands, such as the address of
  // the cluster. Resolve warns only of those on the command line or in this
  // command's table.
  void UnneededIf(std::vector<std::string> names, std::string why,
                  std::function<bool()> condition);

  // The daemons have flags called `names` too, so variables and the top of the
  // file are meant for them. Resolve ignores such values, with a warning.
  void OnlyFromOwnSettings(std::set<std::string> names);

  // The flags `names` are also looked up in the file's table of the command
  // `service`: after this command's own table, and before the top of the file.
  void InheritFrom(std::string service, std::set<std::string> names);
  // After Resolve: whether the file has that table.
  bool has_service_table() const { return has_service_table_; }

  // An argument without a name; only on the command line.
  void AddArgument(const std::string& name, std::string* value,
                   const std::string& help, bool required = true);
  // Another program and its arguments: all words after "--", unchanged.
  // Resolve fails if there are none.
  void AddCommandLine(const std::string& name, std::vector<std::string>* words,
                      const std::string& help);
  // Where the words after "--" go; null without AddCommandLine.
  std::vector<std::string>* command_line() const { return command_line_; }

  // Gives every flag its value. Errors: kInvalidArgument naming flag, variable
  // or line of the file; also if a variable and the file of --config name
  // different clusters.
  absl::Status Resolve(const ConfigFile& file, const Environment& environment);
  // The file asked for on the command line or by WHALE_CONFIG; empty: none.
  std::string ConfigPath(const Environment& environment) const;
  // A sentence on each value that Resolve has ignored.
  const std::vector<std::string>& warnings() const { return warnings_; }
  // Whether a value came from any of the three places.
  bool Given(const std::string& name) const;
  // Those values as a command line, for another process of this command.
  std::vector<std::string> GivenArguments(
      const std::set<std::string>& except) const;
  // Whether the command line has this argument, be it empty.
  bool HasArgument(const std::string& name) const;

  const std::string& command() const { return command_; }
  std::set<std::string> names() const;

  // "pool-bytes" -> "WHALE_POOL_BYTES".
  static std::string VariableName(const std::string& flag);

 private:
  struct Flag {
    std::string name;
    CLI::Option* option = nullptr;
    CLI::Option* alias = nullptr;
    std::string raw;  // from the command line
    bool raw_flag = false;
    bool is_flag = false;
    bool is_list = false;  // of which only the last one counts
    bool given = false;
    bool is_shared = false;  // by a variable, or outside the command's table
    std::string place;       // the variable or line; empty: the command line
    std::string text;        // what the setter got
    Setter setter;
  };
  struct Ignoring {
    std::vector<std::string> names;
    std::string why;
    std::function<bool()> condition;
    bool spares_shared = false;
  };
  const Ignoring* IgnoringOf(const Flag& flag) const;
  void WarnIfIgnored(const Flag& flag);
  // Returns false, with a warning, if `flag` takes no value from the variable
  // or shared key at `place`.
  bool TakesShared(const Flag& flag, const std::string& place);
  absl::Status CheckAliasIsUnset(const Flag& flag, const ConfigFile& file,
                                 const Environment& environment) const;
  absl::Status CheckIsOneCluster(const Flag& flag,
                                 const ConfigFile& file) const;
  void AddConfigFlag();
  const ConfigFile::Entry* EntryOf(const ConfigFile& file,
                                   const std::string& name) const;
  Flag* NewFlag(const std::string& name, Setter setter);
  absl::Status ResolveFlag(Flag& flag, const ConfigFile& file,
                           const Environment& environment);

  std::shared_ptr<CLI::App> own_app_;
  CLI::App* app_;
  std::string command_;
  std::deque<Flag> flags_;  // CLI11 keeps pointers into it
  std::vector<Ignoring> ignorings_;
  std::set<std::string> only_own_;
  std::string service_;
  std::set<std::string> inherited_;
  bool has_service_table_ = false;
  std::string config_path_;
  std::vector<std::string>* command_line_ = nullptr;
  std::vector<std::string> warnings_;
};

template <typename T>
void Options::AddCount(const std::string& name, T* value,
                       const std::string& help, uint64_t min, uint64_t max) {
  Add(name, "N", std::to_string(*value), help,
      [value, min, max](std::string_view text) {
        const absl::StatusOr<uint64_t> count = ParseCount(text, min, max);
        if (!count.ok()) return count.status();
        *value = static_cast<T>(*count);
        return absl::OkStatus();
      });
}

}  // namespace whale::tools

#endif  // WHALE_TOOLS_OPTIONS_OPTIONS_H_
