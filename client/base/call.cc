#include "client/base/call.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/base/key_list.h"
#include "common/units.h"

namespace whale::client {

absl::Status CheckConditions(const Operation& operation) {
  if (operation.type == OperationType::kGet) {
    return absl::InvalidArgumentError("only writes have conditions");
  }
  if (operation.typed && operation.type != OperationType::kPut &&
      operation.type != OperationType::kCompareAndPut) {
    return absl::InvalidArgumentError("only puts write a typed value");
  }
  if (operation.if_absent && operation.type != OperationType::kPut) {
    return absl::InvalidArgumentError(
        "only Put can ask for a key that does not exist");
  }
  if (operation.if_absent && (operation.if_present || operation.if_value)) {
    return absl::InvalidArgumentError(
        "a key cannot exist and not exist; give one condition");
  }
  if (operation.returns_old && (operation.type == OperationType::kIncrement ||
                                operation.type == OperationType::kAppend)) {
    return absl::InvalidArgumentError(
        "an increment or append returns the new number or length, not the old "
        "value");
  }
  return absl::OkStatus();
}

absl::Status CheckLifetime(const Operation& operation) {
  if (operation.type == OperationType::kGet ||
      operation.type == OperationType::kDelete ||
      operation.type == OperationType::kDeleteIf) {
    return absl::InvalidArgumentError(
        "only writes of a value can give a key a lifetime");
  }
  if (operation.keep_lifetime && operation.lifetime_ms != 0) {
    return absl::InvalidArgumentError(
        "a key either gets a new lifetime or keeps the one that it has");
  }
  if (operation.lifetime_ms < 0 ||
      operation.lifetime_ms > static_cast<int64_t>(wire::kMaxLifetimeMs)) {
    return absl::InvalidArgumentError(
        "a key's lifetime is at least 1 ms and at most 10 years (87600h)");
  }
  return absl::OkStatus();
}

absl::Status CheckList(const Operation& operation) {
  if (operation.key.size() > kMaxKeyBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the prefix has ", operation.key.size(),
                     " bytes; keys have at most ", kMaxKeyBytes));
  }
  if (!ParseCursor(operation.value)) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"",
                     absl::CHexEscape(absl::string_view(
                         operation.value.data(), operation.value.size())),
                     "\" is no cursor; use one that came with a page of keys, "
                     "or none to begin"));
  }
  return absl::OkStatus();
}

}  // namespace whale::client
