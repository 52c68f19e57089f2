#include "replica/long_page.h"

#include <algorithm>

#include "common/check.h"
#include "common/rare_branch.h"
#include "replica/lost_pages.h"

namespace whale::replica {

LongPage::Outcome LongPage::Grow(const ReplicaState& state,
                                 KeyListOptions options,
                                 size_t max_added_keys) {
  WHALE_CHECK(max_added_keys > 0 && steps_ < kMaxSteps);
  // The client's connection may have no space for a long message any more, and
  // a page that tells of lost values needs space for that. Then one step from
  // the request's position makes the whole page.
  if (bytes_.size() > options.most_bytes || MayHaveLostPages(state, options)) {
    const bool is_made =
        FillKeyListWithLosses(state, options, &bytes_) == nullptr;
    return is_made ? Outcome::kComplete : Outcome::kUndecided;
  }
  const size_t max_keys = options.most_keys;
  size_t keys_before = 0;
  if (!bytes_.empty()) {
    RareBranch<"list: a page grows in another turn">();
    // Otherwise a late step would have to copy all that the others have found.
    bytes_.reserve(options.most_bytes);
    const wire::ListPage header = HeaderOfList(bytes_);
    options.from.place = header.next.place;
    options.from.after = header.next.after;
    keys_before = header.keys;
  }
  options.most_keys =
      keys_before + std::min(max_keys - keys_before, max_added_keys);
  const KeyListStep step = ExtendKeyList(state, options, &bytes_);
  // Many requests may wait for the shard's time, so they must hold no page. The
  // client gets the keys that were found, and its next request waits.
  if (step.undecided != nullptr) {
    return bytes_.empty() ? Outcome::kUndecided : Outcome::kComplete;
  }
  const wire::ListPage header = HeaderOfList(bytes_);
  const bool is_at_end = header.next.shard != options.from.shard ||
                         header.next.place >= wire::kListEnd;
  const bool is_full = header.keys == max_keys ||
                       (step.is_full && header.keys < options.most_keys);
  const bool has_steps =
      ++steps_ < std::min(max_keys / kKeysPerStep, kMaxSteps);
  return !is_at_end && !is_full && has_steps ? Outcome::kMayGrow
                                             : Outcome::kComplete;
}

}  // namespace whale::replica
