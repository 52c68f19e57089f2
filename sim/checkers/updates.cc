#include "sim/checkers/updates.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/integer_text.h"

namespace whale::checkers {
namespace {

std::string ToString(const Update& update) {
  return absl::StrCat(update.piece, " [", update.invoked, ", ", update.answered,
                      "] -> ", update.number, " old ",
                      update.old_value.value_or("nothing"));
}

// Numbers of acknowledged updates are all different, and larger than those of
// all updates that were answered before.
std::string CheckNumbers(const UpdatedKey& key) {
  std::map<int64_t, const Update*> by_number;
  std::vector<const Update*> by_answer;
  for (const Update& update : key.updates) {
    if (update.answer != Answer::kOk) continue;
    const auto [other, is_new] = by_number.emplace(update.number, &update);
    if (!is_new) {
      return absl::StrCat("two updates have one number: ",
                          ToString(*other->second), "; ", ToString(update));
    }
    by_answer.push_back(&update);
  }
  std::sort(by_answer.begin(), by_answer.end(),
            [](auto* a, auto* b) { return a->answered < b->answered; });
  size_t before = 0;
  const Update* largest = nullptr;
  for (const Update& update : key.updates) {
    if (update.answer != Answer::kOk) continue;
    for (; before < by_answer.size() &&
           by_answer[before]->answered < update.invoked;
         ++before) {
      if (largest == nullptr || by_answer[before]->number > largest->number) {
        largest = by_answer[before];
      }
    }
    if (largest != nullptr && largest->number > update.number) {
      return absl::StrCat("a later update has a smaller number: ",
                          ToString(*largest), "; ", ToString(update));
    }
  }
  return "";
}

struct Counts {
  int64_t done = 0;
  int64_t unknown = 0;
};

Counts Count(const UpdatedKey& key) {
  Counts counts;
  for (const Update& update : key.updates) {
    counts.done += update.answer == Answer::kOk || update.lost_answer;
    counts.unknown += update.answer == Answer::kUnknown && !update.lost_answer;
  }
  return counts;
}

std::string CheckTotal(const UpdatedKey& key, int64_t total) {
  const Counts counts = Count(key);
  if (total >= counts.done && total <= counts.done + counts.unknown) return "";
  return absl::StrCat(total, " updates took effect, but ", counts.done,
                      " were acknowledged and ", counts.unknown,
                      " have an unknown outcome");
}

// Each piece stands at most once in the text, and where its answer says.
std::string CheckText(const UpdatedKey& key, const std::string& text) {
  std::map<std::string, int64_t> places;
  for (size_t at = 0; at < text.size(); at += kPieceBytes) {
    const std::string piece = text.substr(at, kPieceBytes);
    if (!places.emplace(piece, at / kPieceBytes + 1).second) {
      return absl::StrCat("one append took effect twice: ", piece);
    }
  }
  for (const Update& update : key.updates) {
    const auto place = places.find(update.piece);
    const bool is_there = place != places.end();
    if (update.answer == Answer::kRefused && is_there) {
      return absl::StrCat("a refused append took effect: ", ToString(update));
    }
    if (update.answer == Answer::kOk &&
        (!is_there || place->second != update.number)) {
      return absl::StrCat("an append is not where its answer says: ",
                          ToString(update), "; the text is ", text);
    }
  }
  return "";
}

// A value is replaced once. So no two swaps get the same old value, and none
// gets the last one.
std::string CheckSwaps(const UpdatedKey& key) {
  std::set<std::string> refused, replaced;
  for (const Update& update : key.updates) {
    if (update.answer == Answer::kRefused) refused.insert(update.piece);
  }
  if (key.final_value) replaced.insert(*key.final_value);
  for (const Update& update : key.updates) {
    if (update.answer != Answer::kOk) continue;
    const std::string old = update.old_value.value_or("nothing");
    if (!replaced.insert(old).second) {
      return absl::StrCat("a value was replaced twice: ", ToString(update));
    }
    if (refused.contains(old)) {
      return absl::StrCat("the value of a refused swap was there: ",
                          ToString(update));
    }
  }
  return "";
}

// Additions and removals that have changed the set take turns.
std::string CheckToggles(const UpdatedKey& key) {
  int64_t min_members = 0;
  int64_t max_members = 0;
  for (const Update& update : key.updates) {
    const int64_t step = update.removes ? -1 : 1;
    if (update.answer == Answer::kOk) {
      min_members += step * update.number;
      max_members += step * update.number;
    } else if (update.answer != Answer::kRefused) {
      (update.removes ? min_members : max_members) += step;
    }
  }
  const int64_t members = key.final_value ? 1 : 0;
  if (min_members <= members && members <= max_members) return "";
  return absl::StrCat("the set has ", members, " members, and by the replies ",
                      min_members, " to ", max_members);
}

std::string CheckReadNumbers(const UpdatedKey& key) {
  for (const Update& read : key.reads) {
    for (const Update& update : key.updates) {
      if (update.answer != Answer::kOk) continue;
      if (update.number > read.number ? update.answered < read.invoked
                                      : read.answered < update.invoked) {
        return absl::StrCat("a read contradicts an update: ", ToString(read),
                            "; ", ToString(update));
      }
    }
  }
  return "";
}

std::string CheckKey(const UpdatedKey& key) {
  if (key.kind == UpdateKind::kSwap) return CheckSwaps(key);
  if (key.kind == UpdateKind::kToggle) return CheckToggles(key);
  std::string problem = CheckNumbers(key);
  if (problem.empty()) problem = CheckReadNumbers(key);
  if (!problem.empty()) return problem;
  const std::string value = key.final_value.value_or("");
  if (key.kind != UpdateKind::kAppend) {
    return CheckTotal(key, ParseInteger(value).value_or(0));
  }
  problem = CheckText(key, value);
  if (!problem.empty()) return problem;
  return CheckTotal(key, static_cast<int64_t>(value.size() / kPieceBytes));
}

}  // namespace

Verdict CheckUpdates(const std::vector<UpdatedKey>& keys,
                     bool answers_may_be_lost) {
  for (const UpdatedKey& key : keys) {
    for (const Update& update : key.updates) {
      if (!update.lost_answer || answers_may_be_lost) continue;
      return {absl::StrCat("key ", key.key,
                           ": an answer is lost: ", ToString(update))};
    }
    const std::string problem = CheckKey(key);
    if (!problem.empty()) return {absl::StrCat("key ", key.key, ": ", problem)};
  }
  return {};
}

}  // namespace whale::checkers
