#include "client/base/outcome_payload.h"

#include "absl/strings/cord.h"

namespace whale {
namespace {

constexpr char kOutcomePayload[] = "whale/write-outcome";
constexpr char kAppliedText[] = "applied";

}  // namespace

absl::Status client::WithOutcome(WriteOutcome outcome, absl::Status status) {
  if (outcome != WriteOutcome::kUnknown) {
    status.SetPayload(
        kOutcomePayload,
        absl::Cord(outcome == WriteOutcome::kApplied ? kAppliedText
                                                     : "not applied"));
  }
  return status;
}

WriteOutcome WriteOutcomeOf(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kOk:
      return WriteOutcome::kApplied;
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kOutOfRange:
    case absl::StatusCode::kPermissionDenied:
    case absl::StatusCode::kResourceExhausted:
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kUnimplemented:
      return WriteOutcome::kNotApplied;
    default:
      const auto payload = status.GetPayload(kOutcomePayload);
      if (!payload) return WriteOutcome::kUnknown;
      return *payload == kAppliedText ? WriteOutcome::kApplied
                                      : WriteOutcome::kNotApplied;
  }
}

}  // namespace whale
