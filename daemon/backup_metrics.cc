#include "daemon/backup_metrics.h"

#include <unistd.h>

#include <cerrno>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "common/input_file.h"
#include "daemon/metric_families.h"

namespace whale::daemon {

std::string BackupMetricsText(const std::string& record) {
  uint64_t complete_s = 0;
  if (!absl::SimpleAtoi(record, &complete_s)) complete_s = 0;
  MetricFamilies families;
  MetricFamilies::Add(
      families.Family(
          "backup_scheduled",
          "Whether this host makes scheduled backups; absent if it never did",
          prometheus::MetricType::Gauge),
      absl::StripAsciiWhitespace(record) == "off" ? 0 : 1);
  MetricFamilies::Add(
      families.Family(
          "backup_last_complete_timestamp_seconds",
          "When the last complete scheduled backup began; 0: there is none",
          prometheus::MetricType::Gauge),
      static_cast<double>(complete_s));
  return families.Text();
}

std::string BackupMetricsOfFile(const std::string& path) {
  if (access(path.c_str(), F_OK) != 0 && errno == ENOENT) return "";
  return BackupMetricsText(ReadText(path).value_or(""));
}

}  // namespace whale::daemon
