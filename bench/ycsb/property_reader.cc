#include "bench/ycsb/property_reader.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/printable.h"

namespace whale::bench::ycsb {
namespace {

const char* CommentHint(const std::string& text) {
  return absl::StrContains(text, '#') ? ", and comments on lines of their own"
                                      : "";
}

}  // namespace

std::optional<std::string> PropertyReader::Text(std::string_view name) {
  const auto found = all_.find(name);
  if (found == all_.end()) return std::nullopt;
  unread_.erase(found->first);
  return found->second.value;
}

std::optional<uint64_t> PropertyReader::Count(std::string_view name,
                                              uint64_t min, uint64_t max) {
  const std::optional<std::string> text = Text(name);
  if (!text) return std::nullopt;
  uint64_t count = 0;
  if (absl::SimpleAtoi(*text, &count) && count >= min && count <= max) {
    return count;
  }
  Fail({name}, absl::StrCat("write a whole number from ", min, " to ", max,
                            " in digits", CommentHint(*text)));
  return std::nullopt;
}

std::optional<double> PropertyReader::Number(std::string_view name, double min,
                                             double max) {
  std::optional<std::string> text = Text(name);
  if (!text) return std::nullopt;
  // Java takes the suffixes of its literals.
  if (!text->empty() && absl::StrContains("dDfF", text->back())) {
    text->pop_back();
  }
  double number = 0;
  if (absl::SimpleAtod(*text, &number) && number >= min && number <= max) {
    return number;
  }
  Fail({name}, absl::StrCat("write a number from ", min, " to ", max,
                            ", such as 0.5", CommentHint(*text)));
  return std::nullopt;
}

std::optional<bool> PropertyReader::Flag(std::string_view name) {
  const std::optional<std::string> choice = Choice(name, {"true", "false"});
  if (!choice) return std::nullopt;
  return *choice == "true";
}

std::optional<std::string> PropertyReader::Choice(
    std::string_view name, std::initializer_list<const char*> choices) {
  const std::optional<std::string> text = Text(name);
  if (!text) return std::nullopt;
  for (const char* const choice : choices) {
    if (absl::EqualsIgnoreCase(*text, choice)) return choice;
  }
  Fail({name}, absl::StrCat("write one of ", absl::StrJoin(choices, ", "),
                            CommentHint(*text)));
  return std::nullopt;
}

void PropertyReader::Fail(std::initializer_list<std::string_view> names,
                          const std::string& why) {
  const auto* const given = std::find_if(
      names.begin(), names.end(),
      [this](std::string_view name) { return all_.contains(name); });
  status_.Update(absl::InvalidArgumentError(
      given == names.end() ? why : absl::StrCat(Describe(*given), "; ", why)));
}

std::string PropertyReader::Locate(std::string_view name) const {
  return absl::StrCat(all_.find(name)->second.where, ": ",
                      PrintableLine(Abridged(name, 80)));
}

std::string PropertyReader::Describe(std::string_view name) const {
  return absl::StrCat(Locate(name), " is ",
                      QuotedInput(all_.find(name)->second.value));
}

}  // namespace whale::bench::ycsb
