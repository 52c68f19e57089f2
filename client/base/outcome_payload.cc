#include "client/base/outcome_payload.h"

#include "absl/strings/cord.h"

namespace whale {
namespace {

constexpr char kOutcomePayload[] = "whale/write-outcome";
constexpr char kAppliedText[] = "applied";
constexpr char kNotAppliedText[] = "not applied";

}  // namespace

absl::Status client::WithOutcome(WriteOutcome outcome, absl::Status status) {
  status.SetPayload(
      kOutcomePayload,
      absl::Cord(outcome == WriteOutcome::kApplied      ? kAppliedText
                 : outcome == WriteOutcome::kNotApplied ? kNotAppliedText
                                                        : "unknown"));
  return status;
}

WriteOutcome WriteOutcomeOf(const absl::Status& status) {
  if (status.ok()) return WriteOutcome::kApplied;
  // A write of many keys has the code of one failure, whatever the others did.
  if (const auto payload = status.GetPayload(kOutcomePayload)) {
    if (*payload == kAppliedText) return WriteOutcome::kApplied;
    return *payload == kNotAppliedText ? WriteOutcome::kNotApplied
                                       : WriteOutcome::kUnknown;
  }
  switch (status.code()) {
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
      return WriteOutcome::kUnknown;
  }
}

}  // namespace whale
