// Lets the error of an operator's request carry a reason that programs can
// read.
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_REFUSAL_H_
#define WHALE_PROTO_REFUSAL_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "proto/control.pb.h"

namespace whale::proto {

// The name of the trailing metadata, and of the payload of an absl::Status.
inline constexpr char kRefusalHeader[] = "whale-refusal";

// Adds `reason` to an error whose code does not imply one, and that has none.
inline absl::Status WithRefusal(Refusal reason, absl::Status status) {
  if ((absl::IsFailedPrecondition(status) ||
       absl::IsResourceExhausted(status) || absl::IsAborted(status)) &&
      !status.GetPayload(kRefusalHeader).has_value()) {
    status.SetPayload(kRefusalHeader, absl::Cord(Refusal_Name(reason)));
  }
  return status;
}

template <typename T>
absl::StatusOr<T> WithRefusal(Refusal reason, absl::StatusOr<T> result) {
  if (result.ok()) return result;
  return WithRefusal(reason, result.status());
}

// Returns a kFailedPrecondition, with `parts` as its message.
template <typename... Parts>
absl::Status Refuse(Refusal reason, const Parts&... parts) {
  return WithRefusal(reason,
                     absl::FailedPreconditionError(absl::StrCat(parts...)));
}

// Returns REFUSAL_NONE if `status` is no error, or has no known reason.
inline Refusal RefusalOf(const absl::Status& status) {
  if (const auto name = status.GetPayload(kRefusalHeader)) {
    Refusal reason = REFUSAL_NONE;
    return Refusal_Parse(std::string(*name), &reason) ? reason : REFUSAL_NONE;
  }
  switch (status.code()) {
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
      return REFUSAL_TRY_AGAIN;
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied:
      return REFUSAL_NOT_PERMITTED;
    case absl::StatusCode::kInvalidArgument:
      return REFUSAL_INVALID_REQUEST;
    case absl::StatusCode::kNotFound:
      return REFUSAL_NOT_FOUND;
    case absl::StatusCode::kResourceExhausted:
      return REFUSAL_NO_SPACE;
    default:
      return REFUSAL_NONE;
  }
}

}  // namespace whale::proto

#endif  // WHALE_PROTO_REFUSAL_H_
