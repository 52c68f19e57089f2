#include "tools/records/csv_writer.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/printable.h"
#include "tools/records/byte_runs.h"

namespace whale::tools {
namespace {

bool BeginsFormula(char c) {
  return c == '=' || c == '+' || c == '-' || c == '@';
}

void AppendCell(std::string_view bytes, std::string* out,
                bool is_guarded = false) {
  static const Escaper escaper([](auto at) { return at[0] == '"'; },
                               [](uint8_t) { return std::string(2, '"'); });
  if (bytes.empty()) return;
  *out += is_guarded ? "\"'" : "\"";
  escaper.Append(bytes, out);
  *out += '"';
}

void AppendTtlCell(uint64_t ttl_ms, std::string* out) {
  *out += ',';
  if (ttl_ms != 0) absl::StrAppend(out, ttl_ms);
}

// Apostrophes are passed over, so that the guard can be told from them.
bool NeedsGuard(std::string_view text) {
  const size_t first = text.find_first_not_of(" \t\n'\"");
  return first != std::string_view::npos && BeginsFormula(text[first]);
}

void AppendGuardedCell(std::string_view text, std::string* out) {
  AppendCell(text, out, NeedsGuard(text));
}

// Returns true if a spreadsheet that splits at another delimiter would find a
// formula.
bool HidesFormula(std::string_view text) {
  while (true) {
    const size_t run = OrdinaryBytes(text, [](auto at) {
      return at[0] == ';' || at[0] == '\t' || at[0] == '\n';
    });
    const size_t first = text.find_first_not_of(" \"", run + 1);
    if (first == std::string_view::npos) return false;
    if (BeginsFormula(text[first])) return true;
    text.remove_prefix(first);
  }
}

// Asks Printable only about the runs that are not visible ASCII.
bool IsPrintable(std::string_view bytes) {
  while (!bytes.empty()) {
    bytes.remove_prefix(OrdinaryBytes(
        bytes, [](auto at) { return at[0] < ' ' || at[0] > '~'; }));
    const std::string_view run = bytes.substr(
        0, OrdinaryBytes(bytes,
                         [](auto at) { return at[0] >= ' ' && at[0] <= '~'; }));
    if (Printable(run) != run) return false;
    bytes.remove_prefix(run.size());
  }
  return true;
}

bool IsSafeAsText(std::string_view bytes) {
  return IsPrintable(bytes) && !HidesFormula(bytes);
}

void AppendBase64Cell(std::string_view bytes, std::string* out) {
  AppendGuardedCell(
      absl::Base64Escape(absl::string_view(bytes.data(), bytes.size())), out);
}

}  // namespace

void AppendCsv(std::string_view key, std::string_view value, uint64_t ttl_ms,
               std::string* out) {
  AppendCell(key, out);
  *out += ',';
  AppendCell(value, out);
  AppendTtlCell(ttl_ms, out);
  *out += '\n';
}

void AppendForSpreadsheet(std::string_view key, std::string_view value,
                          uint64_t ttl_ms, std::string* out) {
  const bool is_key_text = IsSafeAsText(key);
  const bool is_value_text = IsSafeAsText(value);
  if (is_key_text) AppendGuardedCell(key, out);
  *out += ',';
  if (is_value_text) AppendGuardedCell(value, out);
  AppendTtlCell(ttl_ms, out);
  *out += ',';
  if (!is_key_text) AppendBase64Cell(key, out);
  *out += ',';
  if (!is_value_text) AppendBase64Cell(value, out);
  *out += '\n';
}

std::string WithoutFormulaGuard(std::string cell) {
  if (cell.starts_with('\'') && NeedsGuard(cell)) cell.erase(0, 1);
  return cell;
}

}  // namespace whale::tools
