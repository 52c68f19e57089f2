// The rows of CSV (RFC 4180), parsed by libcsv, counted and bounded.
//
// Lines may end with LF, CRLF or CR. Rows of spaces and delimiters are skipped.
// A quote within a field that does not begin with one is text.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_CSV_ROWS_H_
#define WHALE_TOOLS_RECORDS_CSV_ROWS_H_

#include <csv.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/units.h"
#include "tools/records/line_reader.h"

namespace whale::tools {

struct CsvRow {
  // The number of fields without the empty ones at the end.
  size_t Width() const;

  std::vector<std::string> fields;
  // It begins with a quote, as the rows of a dump do. Its spaces are meant.
  bool is_quoted = false;
  uint64_t line = 0;  // where it begins; the first is 1
};

struct CsvDialect {
  char delimiter = ',';
  bool trims = false;     // spaces around fields do not count
  bool is_strict = true;  // a quote in the wrong place is an error
};

class CsvRows {
 public:
  // A row beyond either is refused. Spreadsheets have at most so many columns.
  static constexpr size_t kMaxRowBytes = 16 * kMiB;
  static constexpr size_t kMaxColumns = 16384;

  // `source` has no byte order mark.
  CsvRows(ByteSource source, const CsvDialect& dialect);
  ~CsvRows() { csv_free(&parser_); }
  CsvRows(const CsvRows&) = delete;
  CsvRows& operator=(const CsvRows&) = delete;

  // Returns nullopt at the end. Errors: kInvalidArgument, with the line; those
  // of the source.
  absl::StatusOr<std::optional<CsvRow>> Next();

 private:
  static void OnField(void* bytes, size_t length, void* rows);
  static void OnRowEnd(int terminator, void* rows);
  // Parses up to the next line end, so at most one row is completed.
  absl::Status ParseLine();
  // Returns false at a quote in the wrong place.
  bool Parse(std::string_view text);

  ByteSource source_;
  csv_parser parser_{};
  std::string buffer_;
  size_t position_ = 0;  // in buffer_
  bool is_at_end_ = false;
  bool is_after_cr_ = false;
  uint64_t line_ = 1;
  CsvRow row_{.line = 1};
  size_t row_bytes_ = 0;
  bool is_row_complete_ = false;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_CSV_ROWS_H_
