// The functions of whale/client.h that need no client.
#include <string>

#include "absl/strings/cord.h"
#include "client/base/call.h"
#include "common/integer_text.h"
#include "whale/client.h"

namespace whale {

OwnedMutation::OwnedMutation(const Mutation& mutation)
    : mutation_(mutation), key_(mutation.key), value_(mutation.value) {
  for (const std::string_view piece : mutation.pieces) value_.append(piece);
  if (mutation.options.if_value) if_value_ = *mutation.options.if_value;
}

Mutation OwnedMutation::view() const {
  Mutation mutation = mutation_;
  mutation.key = key_;
  mutation.value = value_;
  mutation.pieces = {};
  if (mutation.options.if_value) mutation.options.if_value = if_value_;
  return mutation;
}

std::optional<size_t> FailedCondition(const absl::Status& status) {
  const auto payload = status.GetPayload(client::kFailedConditionPayload);
  if (!payload) return std::nullopt;
  return static_cast<size_t>(ParseInteger(std::string(*payload)).value_or(0));
}

bool IsWrongType(const absl::Status& status) {
  return status.GetPayload(client::kWrongTypePayload).has_value();
}

}  // namespace whale
