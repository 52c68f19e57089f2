#include "tools/records/csv_layout.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/input_file.h"
#include "common/printable.h"
#include "common/status_macros.h"

namespace whale::tools {
namespace {

// A header after so many rows is not found; --skip-rows reaches it.
constexpr size_t kSampleRows = 30;
// A longer field is a value, and is not compared with a column's name.
constexpr size_t kMaxNameBytes = 256;

// The first rows of the file, split at one delimiter.
struct CsvSample {
  // The rows that have several fields.
  size_t CountSplit() const {
    return static_cast<size_t>(
        std::count_if(rows.begin(), rows.end(),
                      [](const CsvRow& r) { return r.fields.size() > 1; }));
  }

  char delimiter = ',';
  std::vector<CsvRow> rows;
};

CsvSample ReadSample(std::string_view text, char delimiter, size_t skip_rows) {
  CsvSample sample{.delimiter = delimiter};
  CsvRows rows(BytesOf(std::string(text)),
               {.delimiter = delimiter, .is_strict = false});
  for (size_t i = 0; sample.rows.size() < kSampleRows; ++i) {
    std::optional<CsvRow> row = rows.Next().value_or(std::nullopt);
    if (!row) break;
    if (i >= skip_rows) sample.rows.push_back(*std::move(row));
  }
  return sample;
}

// "Key ", "\"key\"" and "key" are one name, and so are "TTL ms" and "ttl_ms".
std::string ColumnName(const std::string& text) {
  const size_t first = text.find_first_not_of(" \t\"");
  if (first == std::string::npos) return "";
  std::string name = absl::AsciiStrToLower(
      text.substr(first, text.find_last_not_of(" \t\"") + 1 - first));
  std::replace(name.begin(), name.end(), ' ', '_');
  std::replace(name.begin(), name.end(), '-', '_');
  return name;
}

std::optional<size_t> ColumnByNumber(const std::string& text) {
  size_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || number == 0) return std::nullopt;
  return number - 1;
}

std::optional<size_t> ColumnByName(const CsvRow& header,
                                   const std::string& name) {
  const std::string wanted = ColumnName(name);
  for (size_t i = 0; i < header.fields.size(); ++i) {
    if (ColumnName(header.fields[i]) == wanted) return i;
  }
  return std::nullopt;
}

// The columns if `row` is the header; an empty row stands for none.
struct ColumnMatch {
  ColumnMatch(const CsvRow& row, const CsvOptions& options) {
    const auto find = [&](const std::string& given, const char* name) {
      if (const auto number = ColumnByNumber(given)) return number;
      const auto column = ColumnByName(row, given.empty() ? name : given);
      if (column) ++names;
      if (!column && !given.empty() && unknown.empty()) unknown = given;
      return column;
    };
    columns.key = find(options.key_column, "key");
    columns.value = find(options.value_column, "value");
    columns.ttl = find(options.ttl_column, "ttl_ms");
    if (options.key_column.empty()) columns.key_base64 = find("", "key_base64");
    if (options.value_column.empty()) {
      columns.value_base64 = find("", "value_base64");
    }
    // Numbers choose the columns, but these words still mark the header.
    if (ColumnByName(row, "key") && ColumnByName(row, "value")) ++names;
  }
  bool HasKey() const { return columns.key || columns.key_base64; }
  bool HasValue() const { return columns.value || columns.value_base64; }

  CsvColumns columns;
  int names = 0;        // of the columns, found in the row
  std::string unknown;  // a name of the options that is not in the row
};

bool IsName(const std::string& column) {
  return !column.empty() && !ColumnByNumber(column);
}

std::optional<size_t> FindHeader(const CsvSample& sample,
                                 const CsvOptions& options) {
  if (options.has_header == false) return std::nullopt;
  const bool has_names = IsName(options.key_column) ||
                         IsName(options.value_column) ||
                         IsName(options.ttl_column);
  for (size_t i = 0; i < sample.rows.size(); ++i) {
    const ColumnMatch match(sample.rows[i], options);
    if (match.names > 0 && match.unknown.empty() &&
        (has_names || (match.HasKey() && match.HasValue()))) {
      return i;
    }
  }
  return std::nullopt;
}

absl::StatusOr<CsvSample> ChooseDelimiter(std::string_view text,
                                          const CsvOptions& options) {
  if (options.delimiter) {
    return ReadSample(text, *options.delimiter, options.skip_rows);
  }
  std::vector<CsvSample> samples;
  for (const char delimiter : {',', ';', '\t', '|'}) {
    CsvSample sample = ReadSample(text, delimiter, options.skip_rows);
    if (FindHeader(sample, options)) return sample;
    samples.push_back(std::move(sample));
  }
  std::stable_sort(samples.begin(), samples.end(),
                   [](const CsvSample& a, const CsvSample& b) {
                     return a.CountSplit() > b.CountSplit();
                   });
  const size_t split = samples[0].CountSplit();
  if (split == 0 || samples[1].CountSplit() < split)
    return std::move(samples[0]);
  return absl::InvalidArgumentError(
      absl::StrCat("both ", QuotedInput({&samples[0].delimiter, 1}), " and ",
                   QuotedInput({&samples[1].delimiter, 1}),
                   " could separate the columns; choose one with --delimiter"));
}

bool IsPadded(const std::string& field) {
  return field.starts_with(' ') || field.ends_with(' ');
}

// A data frame without names has the header "0,1".
absl::Status CheckColumnNumber(const std::string& given, const CsvRow& first,
                               const CsvLayout& layout) {
  size_t number = 0;
  if (!absl::SimpleAtoi(given, &number)) return absl::OkStatus();
  if (number == 0) {
    return absl::InvalidArgumentError(
        "there is no column 0; the first column has the number 1");
  }
  const auto named = ColumnByName(first, given);
  if (!layout.has_header || !named || *named + 1 == number)
    return absl::OkStatus();
  return AtLine(
      first.line,
      absl::StrCat(
          number, " is the number of one column, and the name of column ",
          *named + 1,
          "; to choose by numbers from 1, give --header no --skip-rows ",
          layout.rows_before_data));
}

absl::Status ChooseColumns(const CsvRow& first, const CsvOptions& options,
                           CsvLayout* layout) {
  for (const std::string& given :
       {options.key_column, options.value_column, options.ttl_column}) {
    WHALE_RETURN_IF_ERROR(CheckColumnNumber(given, first, *layout));
  }
  const ColumnMatch match(layout->has_header ? first : CsvRow(), options);
  if (!match.unknown.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("no header has a column ", QuotedInput(match.unknown),
                     "; check the name, or give the column's number"));
  }
  CsvColumns& columns = layout->columns = match.columns;
  if (match.HasKey() && match.HasValue()) return absl::OkStatus();
  const size_t given = (match.HasKey() ? 1 : 0) + (match.HasValue() ? 1 : 0);
  if (layout->width > (columns.ttl >= 2 ? 3U : 2U) ||
      (given == 1 && !columns.key && !columns.value)) {
    return AtLine(first.line,
                  absl::StrCat("the file has ", layout->width,
                               " columns; choose two with --key-column and "
                               "--value-column, by name or number"));
  }
  if (!columns.key) columns.key = columns.value == 0 ? 1 : 0;
  if (!columns.value) columns.value = columns.key == 1 ? 0 : 1;
  return absl::OkStatus();
}

// A column may be misnamed, so its name alone does not choose the unit.
absl::Status ChooseTtlUnit(const CsvRow& first, const CsvOptions& options,
                           CsvLayout* layout) {
  const std::optional<size_t> column = layout->columns.ttl;
  if (!column) {
    if (options.ttl_unit == TtlUnit()) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "--ttl-unit is for a column of CSV; name it with --ttl-column");
  }
  layout->ttl_unit = options.ttl_unit;
  if (!layout->has_header || *column >= first.fields.size())
    return absl::OkStatus();
  const std::string& name = first.fields[*column];
  const TtlUnit named = UnitInName(name).value_or(layout->ttl_unit);
  if (named == layout->ttl_unit) return absl::OkStatus();
  if (!options.ttl_unit.is_given) {
    return AtLine(
        first.line,
        absl::StrCat("the name of column ", QuotedInput(name), " says ",
                     named.name, ", but TTLs are in milliseconds by default; ",
                     "give --ttl-unit ", named.symbol, ", or --ttl-unit ms"));
  }
  layout->warnings.push_back(absl::StrCat(
      "column ", QuotedInput(name), " is read as ", layout->ttl_unit.name,
      "; if it has ", named.name, ", give --ttl-unit ", named.symbol));
  return absl::OkStatus();
}

std::string TtlColumnHint(const std::string& name) {
  const TtlUnit unit = UnitInName(name).value_or(TtlUnit());
  return absl::StrCat("; --ttl-column ",
                      unit == TtlUnit()
                          ? ""
                          : absl::StrCat("with --ttl-unit ", unit.symbol, " "),
                      "names one with TTLs in ", unit.name);
}

// A user who has chosen the columns knows that the others are left out.
void WarnOfIgnoredColumns(const CsvRow& header, const CsvOptions& options,
                          CsvLayout* layout) {
  if (!options.key_column.empty() || !options.value_column.empty()) return;
  const CsvColumns& used = layout->columns;
  for (size_t i = 0; i < header.Width(); ++i) {
    if (used.key == i || used.key_base64 == i || used.value == i ||
        used.value_base64 == i || used.ttl == i) {
      continue;
    }
    layout->warnings.push_back(absl::StrCat(
        "column ", i + 1, ", ", QuotedInput(header.fields[i]), ", is ignored",
        used.ttl ? "" : TtlColumnHint(header.fields[i])));
  }
}

}  // namespace

absl::StatusOr<CsvLayout> FindCsvLayout(std::string_view text,
                                        const CsvOptions& options) {
  WHALE_ASSIGN_OR_RETURN(const CsvSample sample,
                         ChooseDelimiter(text, options));
  const std::vector<CsvRow>& rows = sample.rows;
  CsvLayout layout{
      .dialect = {.delimiter = sample.delimiter, .trims = options.trim},
      .rows_before_data = options.skip_rows,
      .width = 2};
  if (rows.empty()) {
    WHALE_RETURN_IF_ERROR(ChooseColumns({.line = 1}, options, &layout));
    return layout;
  }
  const std::optional<size_t> header = FindHeader(sample, options);
  layout.has_header = header || options.has_header == true;
  // Without names to go by, a title is what has no delimiter.
  size_t top = header.value_or(0);
  while (!header && sample.CountSplit() > 0 && rows[top].fields.size() < 2) {
    ++top;
  }
  const CsvRow& first = rows[top];
  layout.rows_before_data += top + (layout.has_header ? 1 : 0);
  for (const CsvRow& row : std::span(rows).first(header.value_or(0))) {
    if (row.Width() != first.Width()) continue;
    // A file without a header may have been joined to one that has a header.
    return AtLine(
        row.line,
        absl::StrCat("the row may be a title or a record, since line ",
                     first.line, " names the columns; skip a title with ",
                     "--skip-rows, or move the header to the top"));
  }
  if (layout.has_header && !header && first.fields.size() > 1 &&
      first.Width() < 2) {
    // A spreadsheet pads a title with delimiters, and the header follows it.
    return AtLine(first.line,
                  "the header names only one column; if this row is a title, "
                  "skip it with --skip-rows");
  }
  if (layout.has_header) {
    for (size_t i = 0; i < first.Width(); ++i) {
      layout.names.push_back(ColumnName(first.fields[i]));
    }
    layout.width = std::max(layout.width, first.Width());
    layout.dialect.trims |=
        std::any_of(first.fields.begin(), first.fields.end(), IsPadded);
  }
  for (const CsvRow& row : std::span(rows).subspan(top)) {
    if (!layout.has_header) layout.width = std::max(layout.width, row.Width());
    layout.is_doubtful |= !header && (row.fields.size() < 2 ||
                                      row.fields.size() != first.fields.size());
  }
  WHALE_RETURN_IF_ERROR(ChooseColumns(first, options, &layout));
  WHALE_RETURN_IF_ERROR(ChooseTtlUnit(first, options, &layout));
  if (layout.has_header) WarnOfIgnoredColumns(first, options, &layout);
  if (top > 0) {
    layout.warnings.push_back(absl::StrCat("the text above line ", first.line,
                                           " is skipped as a title"));
  }
  if (!layout.has_header && !options.has_header &&
      (first.fields.size() > 1 || layout.columns.key == layout.columns.value)) {
    layout.possible_header = first;
  }
  return layout;
}

bool RepeatsHeader(const CsvRow& row, const CsvLayout& layout) {
  if (layout.names.empty() || row.Width() != layout.names.size()) return false;
  for (size_t i = row.Width() - 1; i > 0; --i) {
    const std::string& field = row.fields[i];
    if (field.size() > kMaxNameBytes || ColumnName(field) != layout.names[i]) {
      return false;
    }
  }
  // Each of the files that were joined may have a byte order mark.
  return ColumnName(DecodeWholeText(row.fields[0]).value_or("")) ==
         layout.names[0];
}

}  // namespace whale::tools
