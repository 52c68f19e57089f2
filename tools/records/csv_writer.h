// Writes records as CSV (RFC 4180) with a header.
//
// The plain form has the exact bytes of keys and values, in quotes.
//
// In the form for spreadsheets no cell is a formula, and all is UTF-8. A cell
// that begins with = + - or @ gets an apostrophe before it. A key or value is
// in its column *_base64 instead if it has control bytes or is not UTF-8, or if
// a spreadsheet that splits at another delimiter would find a formula in it.
// Both forms load back exactly.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_RECORDS_CSV_WRITER_H_
#define WHALE_TOOLS_RECORDS_CSV_WRITER_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace whale::tools {

inline constexpr std::string_view kCsvHeader = "key,value,ttl_ms\n";
// Spreadsheets recognize UTF-8 by the byte order mark.
inline constexpr std::string_view kSpreadsheetHeader =
    "\xEF\xBB\xBFkey,value,ttl_ms,key_base64,value_base64\n";

void AppendCsv(std::string_view key, std::string_view value, uint64_t ttl_ms,
               std::string* out);
void AppendForSpreadsheet(std::string_view key, std::string_view value,
                          uint64_t ttl_ms, std::string* out);

// Removes the apostrophe that AppendForSpreadsheet has added, if any.
std::string WithoutFormulaGuard(std::string cell);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_CSV_WRITER_H_
