#include "tools/records/csv_rows.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/append_read.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "tools/records/byte_runs.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

constexpr size_t kCsvReadBytes = 64 * kKiB;

}  // namespace

size_t CsvRow::Width() const {
  size_t width = fields.size();
  const char* const blanks = is_quoted ? "" : " \t";
  while (width > 0 &&
         fields[width - 1].find_first_not_of(blanks) == std::string::npos) {
    --width;
  }
  return width;
}

CsvRows::CsvRows(ByteSource source, const CsvDialect& dialect)
    : source_(std::move(source)) {
  csv_init(
      &parser_,
      CSV_REPALL_NL | (dialect.is_strict ? CSV_STRICT | CSV_STRICT_FINI : 0));
  csv_set_delim(&parser_, static_cast<unsigned char>(dialect.delimiter));
  csv_set_blk_size(&parser_,
                   kCsvReadBytes);  // it grows its buffer by this, not twofold
  if (dialect.trims) {
    csv_set_space_func(&parser_,
                       [](unsigned char c) { return c == ' ' ? 1 : 0; });
  } else {
    csv_set_space_func(&parser_, [](unsigned char) { return 0; });
  }
}

void CsvRows::OnField(void* bytes, size_t length, void* rows) {
  auto* self = static_cast<CsvRows*>(rows);
  if (self->row_.fields.size() > kMaxColumns) return;
  std::string& field = self->row_.fields.emplace_back();
  if (length > 0) field.assign(static_cast<const char*>(bytes), length);
}

void CsvRows::OnRowEnd(int, void* rows) {
  static_cast<CsvRows*>(rows)->is_row_complete_ = true;
}

// libcsv either refuses or takes all stray quotes. But after a quoted field, or
// after nothing but spaces, a quote shows that the row would be misread.
bool CsvRows::Parse(std::string_view text) {
  const auto parse = [&](size_t bytes) {
    text.remove_prefix(
        csv_parse(&parser_, text.data(), bytes, OnField, OnRowEnd, this));
  };
  for (parse(text.size()); !text.empty(); parse(text.size())) {
    const std::span field(parser_.entry_buf, parser_.entry_pos);
    if (parser_.quoted != 0 || text[0] != '"' ||
        std::ranges::all_of(field, [](auto byte) { return byte == ' '; })) {
      return false;
    }
    const auto strict = static_cast<unsigned char>(csv_get_opts(&parser_));
    csv_set_opts(&parser_, CSV_REPALL_NL);
    const size_t left = text.size();
    parse(1);
    csv_set_opts(&parser_, strict);
    if (text.size() == left) return false;  // there is no memory for the field
  }
  return true;
}

absl::Status CsvRows::ParseLine() {
  if (position_ == buffer_.size()) {
    buffer_.clear();
    const auto got = AppendRead(&buffer_, kCsvReadBytes, source_);
    position_ = 0;
    if (!got.ok()) return got.status();
  }
  if (buffer_.empty()) {
    is_at_end_ = true;
    if (csv_fini(&parser_, OnField, OnRowEnd, this) == 0)
      return absl::OkStatus();
    return AtLine(row_.line, "a quote is opened and never closed");
  }
  const std::string_view unread = std::string_view(buffer_).substr(position_);
  const size_t run = OrdinaryBytes(
      unread, [](auto at) { return at[0] == '\n' || at[0] == '\r'; });
  const std::string_view piece = unread.substr(0, run + 1);
  position_ += piece.size();
  if (row_bytes_ == 0) row_.is_quoted = piece.starts_with('"');
  if (!Parse(piece)) {
    return AtLine(
        row_.line,
        "a quote is in the wrong place; put the whole field in quotes "
        "and double those within it, or give --trim if spaces "
        "surround the quotes");
  }
  const bool completes_crlf = is_after_cr_ && piece == "\n";
  is_after_cr_ = piece.ends_with('\r');
  if (is_after_cr_ || (piece.ends_with('\n') && !completes_crlf)) ++line_;
  row_bytes_ += piece.size();
  return absl::OkStatus();
}

absl::StatusOr<std::optional<CsvRow>> CsvRows::Next() {
  while (!is_at_end_) {
    WHALE_RETURN_IF_ERROR(ParseLine());
    if (row_bytes_ > kMaxRowBytes || row_.fields.size() > kMaxColumns) {
      return AtLine(
          row_.line,
          absl::StrCat("the row has more than 16 MiB or ", kMaxColumns,
                       " columns; is a quote not closed?"));
    }
    if (!std::exchange(is_row_complete_, false)) continue;
    row_bytes_ = 0;
    CsvRow row = std::exchange(row_, CsvRow{.line = line_});
    if (row.Width() > 0) return row;
  }
  return std::nullopt;
}

}  // namespace whale::tools
