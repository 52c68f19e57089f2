#include "tools/options/help.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace whale::tools {
namespace {

constexpr size_t kDescriptionColumn = 30;

bool IsProseLine(const std::string& line) {
  return !line.empty() && line.front() != ' ';
}

// The lines of `text`, without the breaks inside sentences.
std::vector<std::string> UnbrokenLines(std::string_view text) {
  const std::vector<std::string> broken =
      absl::StrSplit(std::string(text), '\n');
  std::vector<std::string> lines;
  for (const std::string& line : broken) {
    const bool continues = !lines.empty() && IsProseLine(lines.back()) &&
                           !lines.back().ends_with('.') &&
                           !lines.back().ends_with(':') && IsProseLine(line);
    if (continues) {
      absl::StrAppend(&lines.back(), " ", line);
    } else {
      lines.push_back(line);
    }
  }
  return lines;
}

// A name on the left, and its description in a column on the right.
std::string HelpRow(const std::string& name, const std::string& description) {
  const std::string new_line = "\n" + std::string(kDescriptionColumn, ' ');
  std::string row = "  " + name;
  if (description.empty()) return row + "\n";
  if (row.size() < kDescriptionColumn) {
    row.resize(kDescriptionColumn, ' ');
  } else {
    row += new_line;
  }
  std::string text = WrapText(description, kHelpColumns - kDescriptionColumn);
  text.pop_back();
  return absl::StrCat(row, absl::StrReplaceAll(text, {{"\n", new_line}}), "\n");
}

// Footer and defaults look the same with the CLI11 of Debian 12 and 13.
class WrappingFormatter : public CLI::Formatter {
 public:
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    // CLI11 puts two empty lines between groups.
    std::string text = absl::StrReplaceAll(
        CLI::Formatter::make_help(app, name, mode), {{"\n\n\n", "\n\n"}});
    absl::StripTrailingAsciiWhitespace(&text);
    return absl::StrCat(text, "\n\n",
                        WrapText(app->get_footer(), kHelpColumns));
  }
  std::string make_description(const CLI::App* app) const override {
    return WrapText(app->get_description(), kHelpColumns);
  }
  std::string make_option(const CLI::Option* option,
                          bool is_positional) const override {
    const std::string value = option->get_default_str();
    return HelpRow(
        make_option_name(option, is_positional) + make_option_opts(option),
        make_option_desc(option) +
            (value.empty() ? "" : " (default: " + value + ")"));
  }
  std::string make_subcommand(const CLI::App* command) const override {
    return HelpRow(command->get_name(), command->get_description());
  }
  std::string make_option_opts(const CLI::Option* option) const override {
    const std::string value = option->get_default_str();
    if (value.empty()) return CLI::Formatter::make_option_opts(option);
    return absl::StrReplaceAll(CLI::Formatter::make_option_opts(option),
                               {{" [" + value + "] ", ""}, {"=" + value, ""}});
  }
  std::string make_footer(const CLI::App* /*app*/) const override { return ""; }
};

}  // namespace

std::string WrapText(std::string_view text, size_t columns) {
  std::string wrapped;
  for (std::string& line : UnbrokenLines(text)) {
    const size_t indent = std::min(line.find_first_not_of(' '), line.size());
    while (line.size() > columns) {
      size_t blank = line.rfind(' ', columns);
      if (blank == std::string::npos || blank < indent) {
        blank = line.find(' ', indent);
      }
      const size_t next = line.find_first_not_of(' ', blank);
      if (next == std::string::npos) break;
      absl::StrAppend(&wrapped, line.substr(0, blank), "\n");
      line.erase(indent, next - indent);
    }
    absl::StrAppend(&wrapped, line, "\n");
  }
  return wrapped;
}

void UseWrappedHelp(CLI::App* app) {
  app->formatter(std::make_shared<WrappingFormatter>());
}

}  // namespace whale::tools
