#include "tools/options/options.h"

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <algorithm>
#include <cstdlib>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "common/address.h"
#include "common/input_file.h"
#include "common/status_macros.h"
#include "common/unit_text.h"

namespace whale::tools {
namespace {

absl::Status Explain(const std::string& where, const absl::Status& status) {
  return absl::Status(status.code(),
                      absl::StrCat(where, ": ", status.message()));
}

// Returns true if a variable has the value that Kubernetes and Docker's links
// give to the port of a service.
bool IsOfAService(std::string_view variable, std::string_view text) {
  const size_t scheme = text.find("://");
  if (!variable.ends_with("_PORT") || scheme == std::string_view::npos) {
    return false;
  }
  const std::string_view protocol = text.substr(0, scheme);
  return protocol == "tcp" || protocol == "udp" || protocol == "sctp";
}

// Two lists may name different members of one cluster, so one common address
// suffices.
bool HaveCommonAddress(std::string_view one, std::string_view other) {
  const auto addresses = [](std::string_view text) {
    return ParseList(
        absl::StrReplaceAll(absl::AsciiStrToLower(std::string(text)),
                            {{"localhost:", "127.0.0.1:"}}));
  };
  const std::vector<std::string> first = addresses(one);
  return one == other ||
         std::ranges::find_first_of(first, addresses(other)) != first.end();
}

// A setter that stores what `parse` makes of the text.
template <typename T, typename Parse>
Options::Setter Store(T* value, Parse parse) {
  return [value, parse](std::string_view text) {
    auto parsed = parse(text);
    if (!parsed.ok()) return parsed.status();
    *value = *std::move(parsed);
    return absl::OkStatus();
  };
}

}  // namespace

Environment ProcessEnvironment() {
  return [](const std::string& name) -> std::optional<std::string> {
    const char* value = std::getenv(name.c_str());
    if (value == nullptr) return std::nullopt;
    return value;
  };
}

Options::Section::Section(Options* options, const std::string& title)
    : defaults_(options->app_->option_defaults()),
      outer_title_(defaults_->get_group()) {
  defaults_->group(title);
}

Options::Section::~Section() { defaults_->group(outer_title_); }

Options::Options(CLI::App* app, std::string command)
    : app_(app), command_(std::move(command)) {
  AddConfigFlag();
}

Options::Options(std::string command)
    : own_app_(std::make_shared<CLI::App>()),
      app_(own_app_.get()),
      command_(std::move(command)) {
  AddConfigFlag();
}

void Options::AddConfigFlag() {
  app_->add_option("--config", config_path_,
                   "TOML file with values for flags (also WHALE_CONFIG)")
      ->type_name("FILE")
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
}

Options::Flag* Options::NewFlag(const std::string& name, Setter setter) {
  Flag& flag = flags_.emplace_back();
  flag.name = name;
  flag.setter = [&flag, setter = std::move(setter)](std::string_view text) {
    flag.text = text;
    absl::Status status = setter(text);
    if (status.ok() || !MayHavePassword(text)) return status;
    // The setter's error may quote any part, such as an element of a list.
    return absl::InvalidArgumentError(
        absl::StrCat("\"", WithoutPassword(text),
                     "\" is not valid; this flag takes no user or password"));
  };
  return &flag;
}

void Options::AddFlag(const std::string& name, bool* value,
                      const std::string& help) {
  Flag* flag = NewFlag(name, Store(value, ParseBool));
  flag->is_flag = true;
  flag->option = app_->add_flag("--" + name, flag->raw_flag, help)
                     ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
}

void Options::Add(const std::string& name, const std::string& kind,
                  const std::string& default_text, const std::string& help,
                  Setter setter) {
  Flag* flag = NewFlag(name, std::move(setter));
  flag->option = app_->add_option("--" + name, flag->raw, help)
                     ->type_name(kind)
                     ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
  if (!default_text.empty()) flag->option->default_str(default_text);
}

void Options::DescribeDefault(const std::string& name,
                              const std::string& text) {
  app_->get_option("--" + name)->default_str(text);
}

void Options::AddString(const std::string& name, std::string* value,
                        const std::string& help) {
  Add(name, "TEXT", *value, help, [value](std::string_view text) {
    *value = text;
    return absl::OkStatus();
  });
}

void Options::AddPath(const std::string& name, std::string* value,
                      const std::string& help) {
  Add(name, "PATH", *value, help, Store(value, ParsePath));
}

void Options::AddList(const std::string& name, std::vector<std::string>* value,
                      const std::string& help) {
  Add(name, "A[,B..]", absl::StrJoin(*value, ","), help,
      [value](std::string_view text) {
        *value = ParseList(text);
        return absl::OkStatus();
      });
  flags_.back().is_list = true;
}

void Options::AddBytes(const std::string& name, uint64_t* value,
                       const std::string& help) {
  Add(name, "SIZE", ExactBytes(*value), help, Store(value, ParseBytes));
}

void Options::AddDuration(const std::string& name, absl::Duration* value,
                          const std::string& help) {
  Add(name, "TIME", absl::FormatDuration(*value), help,
      Store(value, ParseDuration));
}

void Options::AddAddress(const std::string& name, std::string* value,
                         const std::string& help, uint16_t least_port) {
  Add(name, "HOST:PORT", *value, help,
      [value, least_port](std::string_view text) -> absl::Status {
        value->clear();
        if (text.empty()) return absl::OkStatus();
        WHALE_ASSIGN_OR_RETURN(const HostPort address,
                               ParseHostPort(text, least_port));
        *value = address.Text();
        return absl::OkStatus();
      });
}

void Options::AddAddresses(const std::string& name,
                           std::vector<std::string>* value,
                           const std::string& help) {
  Add(name, "HOST:PORT[,..]", absl::StrJoin(*value, ","), help,
      [value](std::string_view text) -> absl::Status {
        value->clear();
        for (const std::string& part : ParseList(text)) {
          WHALE_ASSIGN_OR_RETURN(const HostPort address, ParseHostPort(part));
          value->push_back(address.Text());
        }
        if (!value->empty()) return absl::OkStatus();
        return absl::InvalidArgumentError(
            "no address is given; write HOST:PORT");
      });
  flags_.back().is_list = true;
}

void Options::AddHost(const std::string& name, std::string* value,
                      const std::string& help) {
  Add(name, "HOST", *value, help, Store(value, ParseHost));
}

void Options::AddAlias(const std::string& alias) {
  Flag& flag = flags_.back();
  flag.alias = app_->add_option("--" + alias, flag.raw)->group("");
}

void Options::JoinRepeated(const std::string& name) {
  for (Flag& flag : flags_) {
    if (flag.name != name) continue;
    flag.option->join(',');
    flag.is_list = false;
  }
}

void Options::IgnoredIf(std::vector<std::string> names, std::string why,
                        std::function<bool()> condition) {
  ignorings_.push_back(
      {std::move(names), std::move(why), std::move(condition)});
}

void Options::UnneededIf(std::vector<std::string> names, std::string why,
                         std::function<bool()> condition) {
  IgnoredIf(std::move(names), std::move(why), std::move(condition));
  ignorings_.back().spares_shared = true;
}

void Options::OnlyFromOwnSettings(std::set<std::string> names) {
  only_own_ = std::move(names);
}

const Options::Ignoring* Options::IgnoringOf(const Flag& flag) const {
  for (const Ignoring& ignoring : ignorings_) {
    if ((absl::c_linear_search(ignoring.names, flag.name) ||
         absl::c_linear_search(ignoring.names, flag.option->get_group())) &&
        ignoring.condition()) {
      return &ignoring;
    }
  }
  return nullptr;
}

void Options::WarnIfIgnored(const Flag& flag) {
  // A switch that is off asks for nothing.
  if (!flag.given || (flag.is_flag && !ParseBool(flag.text).value_or(true))) {
    return;
  }
  const std::vector<std::string>& values = flag.option->results();
  if (flag.is_list && std::set(values.begin(), values.end()).size() > 1) {
    warnings_.push_back(absl::StrCat("warning: only the last --", flag.name,
                                     " counts; for several, use commas"));
  }
  const Ignoring* ignoring = IgnoringOf(flag);
  if (ignoring == nullptr || (flag.is_shared && ignoring->spares_shared)) {
    return;
  }
  warnings_.push_back(
      absl::StrCat("warning: --", flag.name,
                   flag.place.empty() ? "" : " (" + flag.place + ")",
                   " is ignored: ", ignoring->why));
}

bool Options::TakesShared(const Flag& flag, const std::string& place) {
  if (!only_own_.contains(flag.name)) return true;
  warnings_.push_back(absl::StrCat(
      "warning: --", flag.name, " (", place,
      ") is ignored: this command takes it only from its command line and "
      "from the table [",
      command_, "]"));
  return false;
}

// Obeying the setting could join a test server in an operator's shell to
// production, and ignoring it would join whatever runs at the default address.
absl::Status Options::CheckAliasIsUnset(const Flag& flag,
                                        const ConfigFile& file,
                                        const Environment& environment) const {
  const std::string alias = flag.alias->get_lnames().front();
  const std::string usual = flag.option->get_default_str();
  const auto check = [&](const std::string& place, const std::string& text) {
    if (text.empty() || HaveCommonAddress(text, usual)) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        place, " names the cluster ", WithoutPassword(text),
        ", but only for clients, so this command would join ", usual,
        "; name the cluster to join with --", flag.name, ", ",
        VariableName(flag.name), " or the key \"", flag.name, "\""));
  };
  const std::string variable = VariableName(alias);
  WHALE_RETURN_IF_ERROR(check(variable, environment(variable).value_or("")));
  const ConfigFile::Entry* entry = file.Find(command_, alias);
  return entry == nullptr ? absl::OkStatus()
                          : check(file.Where(*entry), entry->value);
}

absl::Status Options::CheckIsOneCluster(const Flag& flag,
                                        const ConfigFile& file) const {
  const bool names_cluster =
      flag.name == "cluster" || flag.name == "coordinator" ||
      flag.name == "store" || flag.name == "store-prefix";
  if (!names_cluster || config_path_.empty() ||
      flag.place != VariableName(flag.name) || IgnoringOf(flag) != nullptr) {
    return absl::OkStatus();
  }
  const ConfigFile::Entry* entry = EntryOf(file, flag.name);
  if (entry == nullptr || HaveCommonAddress(flag.text, entry->value)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "nothing was changed: ", flag.place, " names ",
      WithoutPassword(flag.text), ", but ", file.Where(*entry), " names ",
      WithoutPassword(entry->value), "; choose one with --", flag.name,
      ", or unset the variable"));
}

void Options::AddArgument(const std::string& name, std::string* value,
                          const std::string& help, bool required) {
  app_->add_option(name, *value, help)->required(required)->type_name("");
}

void Options::AddCommandLine(const std::string& name,
                             std::vector<std::string>* words,
                             const std::string& help) {
  command_line_ = words;
  app_->add_option(name, *words, help)->type_name("");
}

void Options::InheritFrom(std::string service, std::set<std::string> names) {
  service_ = std::move(service);
  inherited_ = std::move(names);
}

const ConfigFile::Entry* Options::EntryOf(const ConfigFile& file,
                                          const std::string& name) const {
  const ConfigFile::Entry* own = file.Find(command_, name);
  if (own != nullptr && own->table == command_) return own;
  return inherited_.contains(name) ? file.Find(service_, name) : own;
}

absl::Status Options::ResolveFlag(Flag& flag, const ConfigFile& file,
                                  const Environment& environment) {
  const std::string dashed = "--" + flag.name;
  flag.given = true;
  const bool has_alias = flag.alias != nullptr && flag.alias->count() > 0;
  if (has_alias && flag.option->count() > 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        flag.alias->get_name(), " is another name for ", dashed, "; give one"));
  }
  if (has_alias || flag.option->count() > 0) {
    const std::string text =
        flag.is_flag ? (flag.raw_flag ? "true" : "false") : flag.raw;
    const absl::Status status = flag.setter(text);
    return status.ok() ? status : Explain(dashed, status);
  }
  const std::string variable = VariableName(flag.name);
  const auto text = environment(variable);
  if (text && IsOfAService(variable, *text)) {
    warnings_.push_back(absl::StrCat(
        "ignored the environment variable ", variable, "=", *text,
        ", which Kubernetes sets for a service of that name; give ", dashed,
        " if need be"));
  } else if (text && TakesShared(flag, variable)) {
    flag.place = variable;
    flag.is_shared = true;
    const absl::Status status = flag.setter(*text);
    return status.ok() ? status
                       : Explain(absl::StrCat("environment variable ", variable,
                                              " (", dashed, ")"),
                                 status);
  }
  const ConfigFile::Entry* entry = EntryOf(file, flag.name);
  flag.is_shared = entry != nullptr && entry->table != command_;
  if (entry != nullptr &&
      (!flag.is_shared || TakesShared(flag, file.Where(*entry)))) {
    flag.place = file.Where(*entry);
    const absl::Status status = flag.setter(entry->value);
    return status.ok()
               ? status
               : Explain(absl::StrCat(flag.place, ": ", flag.name), status);
  }
  flag.given = false;
  return flag.alias == nullptr ? absl::OkStatus()
                               : CheckAliasIsUnset(flag, file, environment);
}

absl::Status Options::Resolve(const ConfigFile& file,
                              const Environment& environment) {
  if (command_line_ != nullptr && command_line_->empty()) {
    return absl::InvalidArgumentError(
        "the program to run is missing; name it after --");
  }
  has_service_table_ = !service_.empty() && file.HasTable(service_);
  for (Flag& flag : flags_) {
    const absl::Status status = ResolveFlag(flag, file, environment);
    if (!status.ok()) return status;
  }
  for (const Flag& flag : flags_) {
    if (!flag.place.empty()) NoteOrigin(flag.text, flag.place);
    WarnIfIgnored(flag);
    WHALE_RETURN_IF_ERROR(CheckIsOneCluster(flag, file));
  }
  return absl::OkStatus();
}

bool Options::HasArgument(const std::string& name) const {
  return app_->get_option(name)->count() > 0;
}

std::string Options::ConfigPath(const Environment& environment) const {
  if (!config_path_.empty()) return config_path_;
  return environment("WHALE_CONFIG").value_or("");
}

bool Options::Given(const std::string& name) const {
  for (const Flag& flag : flags_) {
    if (flag.name == name) return flag.given;
  }
  return false;
}

std::vector<std::string> Options::GivenArguments(
    const std::set<std::string>& except) const {
  std::vector<std::string> words;
  for (const Flag& flag : flags_) {
    if (!flag.given || except.contains(flag.name)) continue;
    if (flag.text.empty()) {
      words.insert(words.end(), {"--" + flag.name, ""});
    } else {
      words.push_back(absl::StrCat("--", flag.name, "=", flag.text));
    }
  }
  return words;
}

std::set<std::string> Options::names() const {
  std::set<std::string> names;
  for (const Flag& flag : flags_) names.insert(flag.name);
  return names;
}

std::string Options::VariableName(const std::string& flag) {
  return absl::StrCat(
      "WHALE_", absl::AsciiStrToUpper(absl::StrReplaceAll(flag, {{"-", "_"}})));
}

}  // namespace whale::tools
