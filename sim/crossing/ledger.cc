#include "sim/crossing/ledger.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "common/placement.h"

namespace whale::sim::crossing {
namespace {

bool IsInRange(const std::string& key, const HashRange& range) {
  return range.Contains(
      KeyPlacement{.key_tags = true}.PlacingHash(key, HashKey(key)));
}

// What ended before this time is superseded when the read begins.
int64_t SupersededNs(const std::vector<Ledger::Write>& writes, Span read) {
  const auto last =
      std::find_if(writes.rbegin(), writes.rend(), [read](const auto& write) {
        return write.is_acknowledged() && write.span.end_ns < read.begin_ns;
      });
  return last == writes.rend() ? INT64_MIN : last->span.begin_ns;
}

}  // namespace

std::string ValueOf(uint64_t number, uint64_t padding_bytes) {
  return absl::StrCat(number, ":", std::string(padding_bytes, '.'));
}

uint64_t NumberIn(const std::string& value) {
  uint64_t number = 0;
  const size_t colon = value.find(':');
  const bool is_valid = colon != std::string::npos &&
                        absl::SimpleAtoi(value.substr(0, colon), &number) &&
                        value == ValueOf(number, value.size() - colon - 1);
  return is_valid ? number : UINT64_MAX;
}

std::string TextOf(const Found& found) {
  return found ? absl::StrCat("write ", *found) : "nothing";
}

uint64_t Ledger::BeginWrite(const std::string& key, bool is_delete,
                            int64_t now_ns) {
  std::vector<Write>& writes = writes_[key];
  if (writes.empty()) {
    writes.push_back(
        {.is_delete = true, .outcome = Outcome::kUnchanged, .span = {-1, -1}});
  }
  writes.push_back({.is_delete = is_delete, .span = {now_ns, INT64_MAX}});
  return writes.size() - 1;
}

void Ledger::EndWrite(const std::string& key, uint64_t number, Outcome outcome,
                      int64_t now_ns) {
  if (outcome == Outcome::kUnknown) return;
  Write& write = writes_.at(key).at(number);
  write.outcome = outcome;
  write.span.end_ns = now_ns;
}

void Ledger::Lose(Loss loss, HashRange range, int64_t now_ns) {
  losses_.push_back({loss, range, now_ns});
}

bool Ledger::Any(const std::string& key, Span read,
                 const std::function<bool(const Found&)>& matches) const {
  const auto known = writes_.find(key);
  if (known == writes_.end()) return matches(std::nullopt);
  const std::vector<Write>& writes = known->second;
  const int64_t superseded_ns = SupersededNs(writes, read);
  int64_t reverted_ns = INT64_MIN;
  for (const Lost& lost : losses_) {
    if (lost.at_ns < superseded_ns || !IsInRange(key, lost.range)) continue;
    if (lost.loss == Loss::kRevert) {
      reverted_ns = lost.at_ns;
    } else if (matches(std::nullopt)) {
      return true;
    }
  }
  for (uint64_t number = writes.size(); number-- > 0;) {
    const Write& write = writes[number];
    const bool counts = write.span.end_ns >= superseded_ns ||
                        (number > 0 && write.span.begin_ns <= reverted_ns);
    if (counts && write.outcome != Outcome::kRefused &&
        write.span.begin_ns <= read.end_ns &&
        matches(write.is_delete ? Found() : Found(number))) {
      return true;
    }
  }
  return false;
}

bool Ledger::MayFind(const std::string& key, const Found& found,
                     Span read) const {
  return Any(key, read, [&](const Found& state) { return state == found; });
}

bool Ledger::MayExist(const std::string& key, Span read) const {
  return Any(key, read, [](const Found& state) { return state.has_value(); });
}

bool Ledger::MayBeUndone(const std::string& key, int64_t since_ns) const {
  return std::any_of(losses_.begin(), losses_.end(), [&](const Lost& lost) {
    return lost.at_ns >= since_ns && IsInRange(key, lost.range);
  });
}

}  // namespace whale::sim::crossing
