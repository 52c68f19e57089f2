#include "sim/checkers/scans.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace whale::checkers {
namespace {

constexpr uint32_t kScanningClient = 1'000'000;

bool IsCovered(const Scan& scan, const std::string& key) {
  return key >= scan.start && (scan.end.empty() || key < scan.end) &&
         (scan.next.empty() || key < scan.next);
}

std::string OrderProblem(const Scan& scan) {
  if (scan.limit != 0 && scan.entries.size() > scan.limit) {
    return "has more entries than its limit";
  }
  if (!scan.next.empty() && scan.next <= scan.start) return "does not advance";
  const std::string* last = nullptr;
  for (const Scan::Entry& entry : scan.entries) {
    if (!IsCovered(scan, entry.key) ||
        (last != nullptr && entry.key <= *last)) {
      return absl::StrCat("has key ", absl::CHexEscape(entry.key),
                          " out of order or outside its range");
    }
    last = &entry.key;
  }
  return "";
}

void AddGet(const Scan& scan, const std::string& key, const std::string& name,
            History* history) {
  Operation get;
  get.client = kScanningClient;
  get.key = name;
  get.invoked = scan.invoked;
  get.answered = scan.answered;
  const auto entry =
      std::find_if(scan.entries.begin(), scan.entries.end(),
                   [&key](const Scan::Entry& e) { return e.key == key; });
  if (entry == scan.entries.end()) {
    // A scan passes over a value that was given up, where a get fails.
    if (history->NewestGivenUp(name) != 0) return;
    get.answer = Answer::kNotFound;
  } else if (const std::optional<std::string>& value = entry->value) {
    get.answer = Answer::kOk;
    get.value = *value;
    get.version = entry->version;
  } else {
    return;
  }
  history->Invoke(std::move(get));
}

}  // namespace

Verdict AddScans(const std::vector<Scan>& scans,
                 const std::map<std::string, std::string>& names,
                 History* history) {
  for (const Scan& scan : scans) {
    if (const std::string problem = OrderProblem(scan); !problem.empty()) {
      return {absl::StrCat("the scan of [", scan.invoked, ", ", scan.answered,
                           "] ", problem)};
    }
    for (const auto& [key, name] : names) {
      if (IsCovered(scan, key)) AddGet(scan, key, name, history);
    }
  }
  return {};
}

}  // namespace whale::checkers
