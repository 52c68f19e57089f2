#include "tools/records/csv_reader.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "tools/records/csv_writer.h"
#include "tools/records/utf8.h"

namespace whale::tools {
namespace {

// Returns nullptr if the row ends before the column.
const std::string* FieldIn(const CsvRow& row, std::optional<size_t> column) {
  return column && *column < row.fields.size() ? &row.fields[*column] : nullptr;
}

}  // namespace

CsvReader::CsvReader(ByteSource source, CsvLayout layout, Warn warn)
    : layout_(std::move(layout)),
      warn_(std::move(warn)),
      rows_(std::move(source), layout_.dialect) {
  for (const std::string& warning : layout_.warnings) warn_(warning);
}

absl::StatusOr<std::optional<KeyValue>> CsvReader::Next() {
  while (true) {
    WHALE_ASSIGN_OR_RETURN(const std::optional<CsvRow> row, rows_.Next());
    if (!row) return std::nullopt;
    if (rows_read_++ < layout_.rows_before_data) continue;
    if (RepeatsHeader(*row, layout_)) {
      return AtLine(row->line,
                    "the row repeats the header; remove it if files were "
                    "joined, or rename a column if it is a record");
    }
    WHALE_ASSIGN_OR_RETURN(KeyValue record, RecordOf(*row));
    return Checked(std::move(record), row->line);
  }
}

absl::StatusOr<KeyValue> CsvReader::RecordOf(const CsvRow& row) {
  if (row.Width() > layout_.width) {
    return AtLine(
        row.line,
        absl::StrCat("the row has ", row.Width(), " columns, the first rows ",
                     layout_.width, "; put a field that contains ",
                     QuotedInput({&layout_.dialect.delimiter, 1}),
                     " in quotes"));
  }
  const CsvColumns& columns = layout_.columns;
  KeyValue record;
  WHALE_ASSIGN_OR_RETURN(record.key,
                         BytesIn(row, columns.key, columns.key_base64));
  WHALE_ASSIGN_OR_RETURN(record.value,
                         BytesIn(row, columns.value, columns.value_base64));
  const std::string* ttl = FieldIn(row, columns.ttl);
  if (ttl == nullptr || absl::StripAsciiWhitespace(*ttl).empty()) {
    return record;
  }
  const TtlUnit& unit = layout_.ttl_unit;
  const std::optional<uint64_t> count = ParseTtlCount(*ttl);
  if (!count) {
    return AtLine(
        row.line,
        absl::StrCat("the TTL ", QuotedInput(*ttl),
                     " is not a whole number of ", unit.name,
                     " above 0; write only digits, or nothing for no TTL"));
  }
  // Rounding down could give 0, which means that the key has no TTL.
  if (__builtin_mul_overflow((*count - 1) / unit.per_ms + 1, unit.length_ms,
                             &record.lifetime_ms)) {
    return AtLine(row.line, absl::StrCat("the TTL of ", *count, " ", unit.name,
                                         " is too long; check --ttl-unit"));
  }
  return record;
}

absl::StatusOr<std::string> CsvReader::BytesIn(const CsvRow& row,
                                               std::optional<size_t> plain,
                                               std::optional<size_t> base64) {
  const CsvColumns& columns = layout_.columns;
  // Only a dump for spreadsheets has all four.
  const bool is_guarded = columns.key && columns.key_base64 && columns.value &&
                          columns.value_base64;
  const auto text_of = [is_guarded](const std::string& field) {
    return is_guarded ? WithoutFormulaGuard(field) : field;
  };
  const std::string* encoded = FieldIn(row, base64);
  if (encoded != nullptr && (!encoded->empty() || !plain)) {
    std::string bytes;
    if (absl::Base64Unescape(text_of(*encoded), &bytes)) return bytes;
    return AtLine(row.line, QuotedInput(*encoded) + " is not base64");
  }
  const std::string* field = FieldIn(row, plain);
  if (field == nullptr) {
    return AtLine(
        row.line,
        absl::StrCat(
            "the row ends before column ",
            plain.value_or(base64.value_or(0)) + 1,
            "; remove it if it is a comment, or give --delimiter if it "
            "is not ",
            QuotedInput({&layout_.dialect.delimiter, 1})));
  }
  WarnOfOddities(row, *field);
  return text_of(*field);
}

void CsvReader::WarnOfOddities(const CsvRow& row, const std::string& field) {
  if (row.is_quoted) return;
  if ((field.starts_with(' ') || field.ends_with(' ')) &&
      !std::exchange(has_warned_of_spaces_, true)) {
    warn_(absl::StrCat("line ", row.line,
                       ": the spaces around a field are loaded as part of it; "
                       "--trim removes them"));
  }
  if (!has_warned_of_encoding_ && !IsUtf8(field)) {
    has_warned_of_encoding_ = true;
    warn_(absl::StrCat("line ", row.line,
                       ": bytes that are not UTF-8 are loaded as they are; if "
                       "they are text, save the file as CSV UTF-8"));
  }
}

}  // namespace whale::tools
