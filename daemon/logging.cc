#include "daemon/logging.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/printable.h"
#include "daemon/log_file.h"

namespace whale::daemon {
namespace {

bool json = false;
std::string process_name;

spdlog::level::level_enum SpdlogLevel(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarning:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
  }
  return spdlog::level::info;
}

std::string AsText(std::string_view event, LogFields fields) {
  std::string text(event);
  for (const auto& [name, value] : fields) {
    const bool plain = value.find_first_of(" \"=\n") == std::string_view::npos;
    absl::StrAppend(&text, " ", name, "=");
    absl::StrAppend(&text,
                    plain && !value.empty()
                        ? value
                        : absl::StrCat("\"", absl::CEscape(value), "\""));
  }
  return text;
}

// The members after time and level; the pattern closes the object.
std::string AsJson(std::string_view event, LogFields fields) {
  nlohmann::ordered_json object = {{"process", process_name},
                                   {"event", std::string(event)}};
  for (const auto& [name, value] : fields) object[name] = value;
  const std::string text = object.dump(
      -1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
  return text.substr(1, text.size() - 2);
}

}  // namespace

absl::Status StartLogging(const LogOptions& options, const std::string& who) {
  const auto level = spdlog::level::from_str(options.level);
  if (level == spdlog::level::off && options.level != "off") {
    return absl::InvalidArgumentError(
        absl::StrCat("--log-level: \"", options.level,
                     "\" is no level; there are debug, info, warning and "
                     "error"));
  }
  if (options.format != "text" && options.format != "json") {
    return absl::InvalidArgumentError(absl::StrCat(
        "--log-format: \"", options.format, "\" is neither text nor json"));
  }
  json = options.format == "json";
  process_name = who;
  spdlog::drop("whale");  // of an earlier call
  auto logger = spdlog::stderr_logger_mt("whale");
  logger->set_level(level);
  logger->set_pattern(
      json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%fZ","level":"%l",%v})"
           : "%Y-%m-%dT%H:%M:%S.%eZ %l " + who + ": %v",
      spdlog::pattern_time_type::utc);
  logger->flush_on(spdlog::level::trace);
  spdlog::set_default_logger(std::move(logger));
  RememberLogFile();
  return absl::OkStatus();
}

void ReopenLog() {
  const auto reopened = ReopenLogFile();
  if (!reopened.ok()) {
    Log(LogLevel::kError, std::string(reopened.status().message()));
  } else {
    Log(LogLevel::kInfo,
        *reopened ? "log reopened" : "SIGHUP: the log is no file to reopen");
  }
}

void Log(LogLevel level, std::string_view event, LogFields fields) {
  const auto spdlog_level = SpdlogLevel(level);
  if (!spdlog::should_log(spdlog_level)) return;
  spdlog::log(
      spdlog_level, "{}",
      PrintableLine(json ? AsJson(event, fields) : AsText(event, fields)));
}

}  // namespace whale::daemon
