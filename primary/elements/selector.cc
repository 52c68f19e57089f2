#include "primary/elements/selector.h"

#include "common/check.h"
#include "proto/element_requests.h"

namespace whale::primary {

std::optional<std::string_view> Selector::Select(std::string_view names,
                                                 std::string_view value,
                                                 size_t max_bytes) {
  search_.Clear();
  asked_.clear();
  reply_.clear();
  for (std::string_view name; !names.empty();) {
    if (asked_.size() == wire::kMaxNames || !wire::TakeSized(&names, &name))
      return std::nullopt;
    asked_.push_back(search_.Add(name));
  }
  const std::optional<ElementSearch::Summary> all = search_.Run(value);
  if (!all) return reply_;
  reply_.push_back(static_cast<char>(all->type));
  wire::AppendVarint(all->count, &reply_);
  wire::AppendVarint(value.size(), &reply_);
  for (const size_t index : asked_) {
    const std::optional<std::string_view> found =
        search_.elements()[index].value;
    if (reply_.size() + 1 + (found ? wire::SizedBytes(*found) : 0) > max_bytes)
      break;
    wire::AppendVarint(found ? 1 : 0, &reply_);
    if (found) wire::AppendSized(*found, &reply_);
  }
  WHALE_CHECK(reply_.size() <= max_bytes);
  return reply_;
}

}  // namespace whale::primary
