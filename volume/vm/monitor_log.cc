#include "volume/vm/monitor_log.h"

#include <optional>
#include <sstream>

namespace whale::vm {
namespace {

// What follows `word`. A line may begin with a timestamp.
std::optional<std::string_view> After(std::string_view line,
                                      std::string_view word) {
  const size_t at = line.find(word);
  if (at == std::string_view::npos) return std::nullopt;
  return line.substr(at + word.size());
}

}  // namespace

std::string MonitorLog::Take(std::string_view text) {
  rest_ += text;
  std::string others;
  size_t begin = 0;
  for (size_t end = 0; (end = rest_.find('\n', begin)) != std::string::npos;
       begin = end + 1) {
    const auto line = std::string_view(rest_).substr(begin, end + 1 - begin);
    if (!TakeLine(line)) others += line;
  }
  rest_.erase(0, begin);
  return others;
}

bool MonitorLog::TakeLine(std::string_view line) {
  if (const auto human = After(line, "handle_hmp_command ")) {
    std::string word;
    std::istringstream(std::string(After(*human, "cmdline:").value_or(""))) >>
        word;
    if (word == "stop" || word == "s") wants_pause_ = true;
    if (word == "cont" || word == "c") wants_pause_ = false;
  } else if (const auto id = After(line, "monitor_qmp_cmd_in_band ")) {
    is_own_command_ = After(*id, kOwnCommandId).has_value();
  } else if (const auto command = After(line, "qmp_enter_")) {
    const bool stops = command->starts_with("stop ");
    if (!stops && !command->starts_with("cont ")) return false;
    if (!is_own_command_) wants_pause_ = stops;
  } else {
    return false;
  }
  return true;
}

}  // namespace whale::vm
