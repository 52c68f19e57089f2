#include "sim/checkers/listings.h"

#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace whale::checkers {
namespace {

using Operations = std::vector<const Operation*>;

bool MayHaveEffect(const Operation& o) {
  return o.type != OperationType::kGet &&
         (o.answer == Answer::kOk || o.answer == Answer::kUnknown);
}

bool IsPut(const Operation& o) {
  return o.type == OperationType::kPut ||
         o.type == OperationType::kCompareAndPut;
}

// The newest acknowledged put before `listing`, if the key was certainly there
// from then on until the end of the listing; else nullptr.
const Operation* LastingPut(const Operations& operations,
                            const Listing& listing) {
  const Operation* newest = nullptr;
  for (const Operation* o : operations) {
    if (IsPut(*o) && !o->expires && o->answer == Answer::kOk &&
        o->answered < listing.begun &&
        (newest == nullptr || o->version > newest->version)) {
      newest = o;
    }
  }
  if (newest == nullptr) return nullptr;
  for (const Operation* o : operations) {
    const bool may_remove = MayHaveEffect(*o) && (!IsPut(*o) || o->expires);
    const bool came_before =
        o->answer == Answer::kOk && o->version < newest->version;
    if (may_remove && !came_before && o->invoked <= listing.ended) {
      return nullptr;
    }
  }
  return newest;
}

std::string CheckListed(const Operations& operations,
                        const Listing::Key& listed) {
  bool is_known = false;
  for (const Operation* o : operations) {
    if (!MayHaveEffect(*o)) continue;
    const bool has_other_value =
        IsPut(*o) && !listed.value.empty() && o->value != listed.value;
    is_known |= IsPut(*o) && !has_other_value && o->invoked <= listed.answered;
    if (o->answer != Answer::kOk) continue;
    const bool is_old =
        o->version > listed.version && o->answered < listed.asked;
    const bool is_deleted = o->version == listed.version && !IsPut(*o);
    if (is_old || is_deleted ||
        (o->version == listed.version && has_other_value)) {
      return absl::StrCat("version ", listed.version, " was listed at ",
                          listed.asked, " in spite of ", ToString(*o));
    }
  }
  return is_known ? "" : "it was listed, and nobody had written it";
}

std::string CheckListing(const std::map<std::string, Operations>& keys,
                         const History& history, const Listing& listing) {
  std::set<std::string> listed;
  for (const Listing::Key& key : listing.keys) {
    listed.insert(key.key);
    const auto found = keys.find(key.key);
    const std::string problem =
        CheckListed(found == keys.end() ? Operations() : found->second, key);
    if (!problem.empty()) return absl::StrCat("key ", key.key, ": ", problem);
  }
  for (const auto& [key, operations] : keys) {
    if (listed.contains(key) || history.NewestGivenUp(key) != 0) continue;
    if (const Operation* put = LastingPut(operations, listing)) {
      return absl::StrCat("key ", key, " lacks in the list of [", listing.begun,
                          ", ", listing.ended, "] after ", ToString(*put));
    }
  }
  return "";
}

}  // namespace

Verdict CheckListings(const History& history) {
  if (history.listings().empty()) return {};
  const auto keys = history.ByKey();
  for (const Listing& listing : history.listings()) {
    std::string problem = CheckListing(keys, history, listing);
    if (!problem.empty()) return {problem};
  }
  return {};
}

}  // namespace whale::checkers
