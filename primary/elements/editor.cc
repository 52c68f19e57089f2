#include "primary/elements/editor.h"

#include <charconv>
#include <utility>

#include "common/check.h"
#include "common/integer_text.h"
#include "common/units.h"

namespace whale::primary {

wire::Result Editor::Apply(std::string_view edits,
                           std::optional<std::string_view> old) {
  using wire::Result;
  if (const Result parsed = Parse(edits); parsed != Result::kOk) return parsed;
  const std::optional<ElementSearch::Summary> before =
      old ? search_.Run(*old) : ElementSearch::Summary{.type = type_};
  if (!before || before->type != type_) return Result::kWrongType;
  count_ = before->count;
  element_bytes_ = before->elements.size();
  number_ = 0;
  is_changed_ = was_emptied_ = false;
  added_by_.assign(search_.elements().size(), nullptr);
  reply_.clear();
  for (Change& change : changes_) {
    if (const Result done = Perform(change); done != Result::kOk) return done;
    if (!change.ends_edit) continue;
    wire::AppendVarint(static_cast<uint64_t>(std::exchange(number_, 0)),
                       &reply_);
    // After each edit: sent by itself, it would have failed here.
    if (1 + wire::VarintBytes(count_) + element_bytes_ > kMaxValueBytes ||
        reply_.size() > wire::kMaxEditReplyBytes) {
      return Result::kTooLong;
    }
  }
  if (!is_changed_) return Result::kNotFound;
  Assemble(before->elements);
  return Result::kOk;
}

wire::Result Editor::Parse(std::string_view edits) {
  search_.Clear();
  changes_.clear();
  if (!wire::TakeType(&edits, &type_) || edits.empty())
    return wire::Result::kInvalid;
  wire::Result result = wire::Result::kOk;
  while (result == wire::Result::kOk && !edits.empty())
    result = ParseEdit(&edits);
  return result;
}

wire::Result Editor::ParseEdit(std::string_view* edits) {
  const auto edit = static_cast<wire::Edit>(edits->front());
  edits->remove_prefix(1);
  uint64_t count = 0;
  if (!wire::TakeVarint(edits, &count) || count == 0)
    return wire::Result::kInvalid;
  if (changes_.size() + count > wire::kMaxNames) return wire::Result::kTooLong;
  for (; count > 0; --count) {
    std::string_view name;
    std::string_view value;
    if (!wire::TakeSized(edits, &name) ||
        (wire::HasValues(type_, edit) && !wire::TakeSized(edits, &value))) {
      return wire::Result::kInvalid;
    }
    changes_.push_back({edit, count == 1, search_.Add(name), value});
  }
  return wire::Result::kOk;
}

wire::Result Editor::Perform(Change& change) {
  const bool exists = search_.elements()[change.element].value.has_value();
  const bool is_hash = type_ == wire::CollectionType::kHash;
  switch (change.edit) {
    case wire::Edit::kPut:
    case wire::Edit::kPutIfAbsent:
      if (!exists) ++number_;
      // An equal value is a change, too: in Redis, it breaks a WATCH.
      if (!exists || (is_hash && change.edit == wire::Edit::kPut))
        Set(change, change.value);
      return wire::Result::kOk;
    case wire::Edit::kRemove:
      if (exists) {
        ++number_;
        Set(change, std::nullopt);
      }
      return wire::Result::kOk;
    case wire::Edit::kIncrement:
      if (is_hash) return Increment(change);
  }
  return wire::Result::kInvalid;
}

wire::Result Editor::Increment(Change& change) {
  const std::optional<int64_t> before =
      ParseInteger(search_.elements()[change.element].value.value_or("0"));
  const std::optional<int64_t> amount = ParseInteger(change.value);
  if (!before || !amount) return wire::Result::kNotANumber;
  if (__builtin_add_overflow(*before, *amount, &number_))
    return wire::Result::kOverflow;
  char* const text = change.sum.data();
  Set(change,
      std::string_view(
          text, std::to_chars(text, text + change.sum.size(), number_).ptr));
  return wire::Result::kOk;
}

void Editor::Set(const Change& change, std::optional<std::string_view> value) {
  ElementSearch::Element& element = search_.elements()[change.element];
  WHALE_DCHECK(element.value || value);
  if (!element.value) {
    ++count_;
    added_by_[change.element] = &change;
  }
  if (!value && --count_ == 0) was_emptied_ = true;
  element_bytes_ -= BytesOf(element);
  element.value = value;
  element_bytes_ += BytesOf(element);
  is_changed_ = true;
}

size_t Editor::BytesOf(const ElementSearch::Element& element) const {
  if (!element.value) return 0;
  return wire::SizedBytes(element.name) +
         (type_ == wire::CollectionType::kHash
              ? wire::SizedBytes(*element.value)
              : 0);
}

void Editor::Assemble(std::string_view old_elements) {
  parts_.clear();
  if (count_ == 0) return;
  lengths_.assign(1, static_cast<char>(type_));
  lengths_.reserve(2 * wire::kMaxLengthBytes * (1 + search_.elements().size()));
  wire::AppendVarint(count_, &lengths_);
  parts_.emplace_back(lengths_);
  for (const size_t index : search_.found()) {
    const ElementSearch::Element& element = search_.elements()[index];
    const size_t kept_bytes = element.stored.data() - old_elements.data();
    parts_.push_back(old_elements.substr(0, kept_bytes));
    old_elements.remove_prefix(kept_bytes + element.stored.size());
    if (added_by_[index] == nullptr) AddElement(element);
  }
  if (!old_elements.empty()) parts_.push_back(old_elements);
  for (const Change& change : changes_) {
    if (added_by_[change.element] == &change)
      AddElement(search_.elements()[change.element]);
  }
  WHALE_CHECK(parts_.front().data() == lengths_.data());
}

void Editor::AddLength(size_t length) {
  const size_t begin = lengths_.size();
  wire::AppendVarint(length, &lengths_);
  parts_.push_back(std::string_view(lengths_).substr(begin));
}

void Editor::AddElement(const ElementSearch::Element& element) {
  if (!element.value) return;
  const std::string_view value = *element.value;
  AddLength(element.name.size());
  parts_.push_back(element.name);
  if (type_ == wire::CollectionType::kSet) return;
  AddLength(value.size());
  parts_.push_back(value);
}

}  // namespace whale::primary
