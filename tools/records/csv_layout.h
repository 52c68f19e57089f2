// Finds the delimiter, the header and the columns of CSV in its first rows.
//
// A header is a row that names the key's and the value's column: "key" and
// "value" in any case, unless the options name others. Rows above it are a
// title. Without a header, a file of two columns has keys and values. Whatever
// else is unclear is an error that names the flag to give.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_RECORDS_CSV_LAYOUT_H_
#define WHALE_TOOLS_RECORDS_CSV_LAYOUT_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/records/csv_rows.h"
#include "tools/records/records.h"

namespace whale::tools {

// Numbers of columns, from 0. A key or a value has at least one of its two.
struct CsvColumns {
  std::optional<size_t> key;
  std::optional<size_t> key_base64;
  std::optional<size_t> value;
  std::optional<size_t> value_base64;
  std::optional<size_t> ttl;
};

struct CsvLayout {
  CsvDialect dialect;
  CsvColumns columns;
  TtlUnit ttl_unit;
  size_t rows_before_data = 0;  // title and header; blank rows do not count
  size_t width = 0;             // a row with more fields is an error
  bool has_header = false;
  std::vector<std::string> names;  // of the header's columns
  // The first row, if neither its names nor the options say whether it is one.
  std::optional<CsvRow> possible_header;
  // No header names the columns, and the rows differ in their number.
  bool is_doubtful = false;
  std::vector<std::string> warnings;
};

// `text`: the beginning of the file. Errors: kInvalidArgument.
absl::StatusOr<CsvLayout> FindCsvLayout(std::string_view text,
                                        const CsvOptions& options);

// Returns true if `row` has the names of the layout's header.
bool RepeatsHeader(const CsvRow& row, const CsvLayout& layout);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_CSV_LAYOUT_H_
