// SORT of a set. The keys that BY and GET lead to are not known before the set
// is read, so it always runs on a draft, as a script does.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "gateway/commands/collections.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"
#include "gateway/store/database_keys.h"

namespace whale::gateway {
namespace {

struct SortOptions {
  bool is_descending = false;
  bool is_alphabetic = false;
  int64_t offset = 0;
  int64_t count = -1;  // negative: all
  std::string_view by = "#";
  std::vector<std::string_view> gets;
};

// Returns the error; empty if there is none.
std::string_view ParseSortOptions(const Call& call, SortOptions* options) {
  for (size_t i = 2; i < call.size(); ++i) {
    const size_t left = call.size() - 1 - i;
    if (call.Is(i, "asc") || call.Is(i, "desc")) {
      options->is_descending = call.Is(i, "desc");
    } else if (call.Is(i, "alpha")) {
      options->is_alphabetic = true;
    } else if (call.Is(i, "limit") && left >= 2) {
      const std::optional<int64_t> offset = ParseInteger(call[++i]);
      const std::optional<int64_t> count = ParseInteger(call[++i]);
      if (!offset || !count) return kNotAnInteger;
      options->offset = std::max<int64_t>(*offset, 0);
      options->count = *count;
    } else if (call.Is(i, "by") && left >= 1) {
      options->by = call[++i];
      // Any order would do. This one makes scripts repeatable.
      if (options->by.find('*') == std::string_view::npos) {
        options->by = "#";
        options->is_alphabetic = true;
      }
    } else if (call.Is(i, "get") && left >= 1) {
      options->gets.push_back(call[++i]);
    } else if (call.Is(i, "store")) {
      return "ERR SORT with STORE writes a list, and Whale has no lists";
    } else {
      return "ERR syntax error";
    }
  }
  if (options->gets.empty()) options->gets.emplace_back("#");
  return {};
}

// "#" is the member. Else the member replaces the first "*" of a key's name,
// and "->" may name a field of it.
std::optional<std::string_view> LookUpByPattern(Call& call,
                                                std::string_view pattern,
                                                std::string_view member) {
  if (pattern == "#") return member;
  const size_t star = pattern.find('*');
  if (star == std::string_view::npos) return std::nullopt;
  const size_t arrow = pattern.find("->", star);
  const bool has_field =
      arrow != std::string_view::npos && arrow + 2 < pattern.size();
  const std::string_view name = has_field ? pattern.substr(0, arrow) : pattern;
  const size_t size = name.size() - 1 + member.size();
  if (size == 0 || size > MaxKeyBytesIn(call.database())) return std::nullopt;
  const Entry& entry = call.draft()->entry(
      call.database(), std::string(name).replace(star, 1, member));
  if (!entry.exists() || entry.is_typed() != has_field) return std::nullopt;
  if (!has_field) return entry.value();
  const Collection* const hash = entry.collection();
  if (hash == nullptr || entry.type_name() != "hash") return std::nullopt;
  const auto* const field = hash->Find(pattern.substr(arrow + 2));
  return field == nullptr ? std::nullopt : std::optional(field->value);
}

void ReplySorted(Call& call, const Collection& set,
                 const SortOptions& options) {
  Draft& draft = *call.draft();
  Reply& reply = call.reply();
  // Score, text and member.
  std::vector<std::tuple<long double, std::optional<std::string_view>,
                         std::string_view>>
      rows;
  for (const Collection::Element& member : set.elements()) {
    if (!draft.CheckTime()) return;
    const auto weight = LookUpByPattern(call, options.by, member.name);
    if (options.is_alphabetic || !weight || weight->empty()) {
      rows.emplace_back(0, options.is_alphabetic ? weight : std::nullopt,
                        member.name);
    } else if (const std::optional<long double> score = ParseFloat(*weight)) {
      rows.emplace_back(*score, std::nullopt, member.name);
    } else {
      return reply.Error(
          "ERR One or more scores can't be converted into double");
    }
  }
  std::sort(rows.begin(), rows.end());
  if (options.is_descending) std::reverse(rows.begin(), rows.end());
  const size_t first = std::min<size_t>(options.offset, rows.size());
  const size_t count = std::min<size_t>(options.count, rows.size() - first);
  reply.Array(count * options.gets.size());
  for (size_t i = first; i < first + count; ++i) {
    for (const std::string_view pattern : options.gets) {
      if (!draft.CheckTime() || !draft.CheckReply(reply)) return;
      const auto value = LookUpByPattern(call, pattern, std::get<2>(rows[i]));
      value ? reply.Bulk(*value) : reply.Null();
    }
  }
}

void RunSort(Call& call) {
  SortOptions options;
  const std::string_view error = ParseSortOptions(call, &options);
  if (!error.empty()) return call.FinishWithError(error);
  const Collection* const set =
      OpenCollection(call.draft()->entry(call.database(), call[1]),
                     CollectionType::kSet, &call.reply());
  if (set != nullptr) ReplySorted(call, *set, options);
}

constexpr Command kSorts[] = {
    {"sort", -2, kReads | kFindsKeys | kAtomic, kOneKey, "generic",
     "Returns the members of a set in order", &RunSort},
    {"sort_ro", -2, kReads | kFindsKeys | kAtomic, kOneKey, "generic",
     "The same as SORT", &RunSort},
};

}  // namespace

std::span<const Command> SortCommands() { return kSorts; }

}  // namespace whale::gateway
