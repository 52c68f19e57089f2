#include "daemon/base/logging.h"

#include <fcntl.h>
#include <poll.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/file_descriptor.h"
#include "common/log_limit.h"
#include "common/printable.h"
#include "common/units.h"
#include "common/write_all.h"
#include "control/rpc/quiet_log.h"
#include "daemon/base/crashes.h"
#include "daemon/base/log_file.h"
#include "daemon/base/log_queue.h"

namespace whale::daemon {
namespace {

// A failover of 4096 shards logs two lines for each.
constexpr size_t kMaxQueuedLogBytes = 4 * kMiB;
constexpr int kLogFlushMs = 1000;

bool json = false;
// Never destroyed: threads may log while the process exits.
std::string& process_name = *new std::string;
LogQueue* log_queue = nullptr;

class QueueSink final : public spdlog::sinks::base_sink<std::mutex> {
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    log_queue->Push({line.data(), line.size()});
  }
  void flush_() override {}
};

// Never destroyed either, unlike spdlog's default logger. Null before
// StartLogging.
spdlog::logger* own_logger = nullptr;

void ReopenOnWriter() {
  const auto reopened = ReopenLogFile();
  if (!reopened.ok()) {
    Log(LogLevel::kError, std::string(reopened.status().message()));
  } else {
    Log(LogLevel::kInfo,
        *reopened ? "log reopened" : "SIGHUP: the log is no file to reopen");
  }
}

void LogForGrpc(control::GrpcLogKind kind, std::string_view text) {
  if (kind == control::GrpcLogKind::kFailedHandshake) {
    static LogLimit& limit = *new LogLimit;
    const std::string why(text);
    if (!limit.Admit(why)) return;
    return Log(LogLevel::kWarning, "a TLS handshake has failed",
               {{"why", why}});
  }
  constexpr LogLevel kLevels[] = {LogLevel::kDebug, LogLevel::kInfo,
                                  LogLevel::kError};
  Log(kLevels[static_cast<size_t>(kind)], "gRPC",
      {{"text", std::string(text)}});
}

void StartLogQueue() {
  RememberLogFile();
  const auto write = [](std::string_view line) {
    return WriteAll(STDERR_FILENO, line) == 0;
  };
  const auto on_gap = [](uint64_t lines) {
    Log(LogLevel::kWarning,
        "the log was blocked or full, and lines are missing",
        {{"lines", absl::StrCat(lines)}});
  };
  log_queue =
      new LogQueue({write, &ReopenOnWriter, on_gap}, kMaxQueuedLogBytes);
  own_logger = new spdlog::logger("whale", std::make_shared<QueueSink>());
  ReportCrashes([] { return log_queue->Flush(kLogFlushMs); });
  control::SendGrpcLogTo(&LogForGrpc);
}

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
  if (log_queue == nullptr) StartLogQueue();
  own_logger->set_level(level);
  own_logger->set_pattern(
      json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%fZ","level":"%l",%v})"
           : "%Y-%m-%dT%H:%M:%S.%eZ %l " + who + ": %v",
      spdlog::pattern_time_type::utc);
  return absl::OkStatus();
}

void ReopenLog() {
  if (log_queue != nullptr) log_queue->Reopen();
}

void FinishLogging() {
  if (log_queue == nullptr) return;
  // A pipe may be full although no line waits.
  pollfd output{STDERR_FILENO, POLLOUT, 0};
  if (log_queue->Flush(kLogFlushMs) && poll(&output, 1, kLogFlushMs) != 0) {
    return;
  }
  const FileDescriptor nowhere(open("/dev/null", O_WRONLY | O_CLOEXEC));
  dup2(nowhere.get(), STDERR_FILENO);
}

uint64_t DroppedLogLines() {
  return log_queue == nullptr ? 0 : log_queue->dropped();
}

bool IsLogBehind() {
  return log_queue != nullptr &&
         log_queue->queued_bytes() > kMaxQueuedLogBytes / 8;
}

void Log(LogLevel level, std::string_view event, LogFields fields) {
  const auto spdlog_level = SpdlogLevel(level);
  spdlog::logger* const logger =
      own_logger != nullptr ? own_logger : spdlog::default_logger_raw();
  if (!logger->should_log(spdlog_level)) return;
  logger->log(
      spdlog_level, "{}",
      PrintableLine(json ? AsJson(event, fields) : AsText(event, fields)));
}

}  // namespace whale::daemon
