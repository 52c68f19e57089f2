// A typed value of any bytes, then selects and edits of any bytes.
// Servers find what the gateway finds, and write only what it can read.
#include <optional>
#include <string>
#include <string_view>

#include "common/check.h"
#include "gateway/store/collection.h"
#include "primary/elements/editor.h"
#include "primary/elements/selector.h"
#include "proto/element_requests.h"
#include "tests/fuzz/input.h"

namespace whale::primary {
namespace {

constexpr size_t kReplyBytes = 64;

void CheckSelect(std::string_view names, std::string_view value) {
  Selector selector;
  const std::string_view reply =
      selector.Select(names, value, kReplyBytes).value_or("");
  if (reply.empty()) return;
  const auto selection = wire::Selection::Parse(reply);
  const auto whole = gateway::Collection::Decode(value);
  WHALE_CHECK(selection && whole && selection->count == whole->size());
  for (const std::optional<std::string_view>& selected : selection->values) {
    std::string_view name;
    WHALE_CHECK(wire::TakeSized(&names, &name));
    const gateway::Collection::Element* const element = whole->Find(name);
    WHALE_CHECK(element == nullptr ? !selected : selected == element->value);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t length) {
  fuzz::Input input(data, length);
  std::string value(input.TakeString());
  wire::Selection::Parse(value);  // a server may send anything, too
  Editor editor;
  while (!input.empty()) {
    CheckSelect(input.TakeString(), value);
    std::optional<std::string_view> old;
    if (!value.empty()) old = value;
    if (editor.Apply(input.TakeString(), old) != wire::Result::kOk) continue;
    WHALE_CHECK(!old || gateway::Collection::Decode(value));
    WHALE_CHECK(editor.reply().size() <= wire::kMaxEditReplyBytes);
    std::string edited;
    for (const std::string_view part : editor.parts()) edited += part;
    WHALE_CHECK(edited.empty() || gateway::Collection::Decode(edited));
    value = edited;
  }
  return 0;
}

}  // namespace whale::primary
