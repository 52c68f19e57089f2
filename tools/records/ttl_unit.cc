#include "tools/records/ttl_unit.h"

#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "common/printable.h"

namespace whale::tools {
namespace {

struct UnitSpelling {
  TtlUnit unit;
  const char* words;  // each between spaces
};
// The first match counts: "ttlMilliSeconds" has two.
constexpr UnitSpelling kUnitSpellings[] = {
    {{}, " ms msec msecs milli millis millisecond milliseconds "},
    {{"us", "microseconds", 1, 1000},
     " us usec usecs micro micros microsecond microseconds "},
    {{"ns", "nanoseconds", 1, 1'000'000},
     " ns nsec nsecs nano nanos nanosecond nanoseconds "},
    {{"s", "seconds", 1000}, " s sec secs second seconds "},
    {{"h", "hours", 3'600'000}, " h hr hrs hour hours "},
    {{"d", "days", 86'400'000}, " d day days "},
    {{"w", "weeks", 604'800'000}, " w week weeks "},
    {{"m", "minutes", 60'000}, " m mins minute minutes "},
};

// In lower case. A capital after a small letter begins a word.
std::vector<std::string> WordsOfName(const std::string& name) {
  std::vector<std::string> words;
  char previous = ' ';
  for (const char c : name) {
    if (absl::ascii_isalpha(c)) {
      // Databases fold the case of names, as in "TTLSECONDS".
      if (!absl::ascii_isalpha(previous) || words.back() == "ttl" ||
          (absl::ascii_islower(previous) && absl::ascii_isupper(c))) {
        words.emplace_back();
      }
      words.back() += absl::ascii_tolower(c);
    }
    previous = c;
  }
  return words;
}

bool Spells(const UnitSpelling& spelling, const std::string& word) {
  return absl::StrContains(spelling.words, " " + word + " ");
}

}  // namespace

absl::StatusOr<TtlUnit> ParseTtlUnit(std::string_view text) {
  const std::string word = absl::AsciiStrToLower(std::string(text));
  for (const UnitSpelling& spelling : kUnitSpellings) {
    if (!Spells(spelling, word)) continue;
    TtlUnit unit = spelling.unit;
    unit.is_given = true;
    return unit;
  }
  return absl::InvalidArgumentError(
      QuotedInput(text) + " is no unit; give ns, us, ms, s, m, h, d or w");
}

std::optional<TtlUnit> UnitInName(const std::string& column) {
  std::vector<std::string> words = WordsOfName(column);
  // In "min_ttl", the word is no unit.
  if (!words.empty() && words.back() == "min") words.back() = "minutes";
  for (const UnitSpelling& spelling : kUnitSpellings) {
    for (const std::string& word : words) {
      if (Spells(spelling, word)) return spelling.unit;
    }
  }
  return std::nullopt;
}

}  // namespace whale::tools
