// Tab-separated text: key TAB value, one record per line.
//
// \t \n \r \\ stand for tab, newline, carriage return and backslash; all other
// bytes for themselves, also quotes and further tabs. A key with a TTL has a
// third field: \@ and the milliseconds that are left. Blank lines are skipped.
// A typed value begins with \!. In the format raw, a backslash is only a byte.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_TSV_H_
#define WHALE_TOOLS_RECORDS_TSV_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "tools/records/line_reader.h"
#include "tools/records/records.h"

namespace whale::tools {

class TsvReader final : public RecordReader {
 public:
  // Warns once of each sign that a spreadsheet wrote the file. `format`: kTsv
  // or kRaw, as the user has given it. Without one, it reads kTsv, but refuses
  // to destroy JSON, and warns of the first escape.
  TsvReader(ByteSource source, std::optional<RecordFormat> format, Warn warn)
      : lines_(std::move(source)), format_(format), warn_(std::move(warn)) {}

  absl::StatusOr<std::optional<KeyValue>> Next() override;

 private:
  absl::Status CheckEscapesAreMeant(std::string_view written,
                                    const std::string& value);
  void WarnOfOddities(std::string_view key, std::string_view value);
  void WarnOnce(const std::string& what);

  LineReader lines_;
  std::string line_;  // the latest one
  const std::optional<RecordFormat> format_;
  const Warn warn_;
  std::set<std::string> warned_;
  uint64_t records_ = 0;
  bool is_first_value_empty_ = false;
  bool has_warned_of_escape_ = false;
};

void AppendTsv(std::string_view key, std::string_view value, uint64_t ttl_ms,
               bool typed, std::string* out);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_TSV_H_
