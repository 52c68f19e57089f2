#include "bench/verify/recorder.h"

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "bench/monotonic.h"
#include "common/hash.h"
#include "common/prng.h"

namespace whale::bench::verify {
namespace {

// The smallest value has space for its name, and for bytes to check.
constexpr uint64_t kMinNamedBytes = 24;

std::string ValueNamed(const std::string& name, uint64_t bytes) {
  bytes = std::max(bytes, kMinNamedBytes);
  std::string value = name + ";";
  Prng random(HashKey(name) + bytes);
  size_t at = value.size();
  value.resize(bytes);
  for (; at < bytes; at += sizeof(uint64_t)) {
    const uint64_t word = random.Next();
    std::memcpy(&value[at], &word, std::min(sizeof(word), bytes - at));
  }
  return value;
}

std::string NameOfValue(const std::string& value) {
  std::string name =
      value.substr(0, std::min(value.find(';'), kMinNamedBytes - 1));
  if (value == ValueNamed(name, value.size())) return name;
  return absl::StrCat("(", value.size(), " corrupt bytes)");
}

}  // namespace

int64_t Recorder::NowUs() const { return (MonotonicNs() - origin_ns_) / 1000; }

absl::StatusOr<uint64_t> Recorder::Write(Mutation mutation,
                                         uint64_t value_bytes) {
  using checkers::Answer;
  using checkers::OperationType;
  checkers::Operation operation{.type = OperationType::kDelete,
                                .client = number_,
                                .key = std::string(mutation.key)};
  std::string value;
  if (mutation.type == MutationType::kPut) {
    operation.type = mutation.if_version ? OperationType::kCompareAndPut
                                         : OperationType::kPut;
    operation.expected_version = mutation.if_version.value_or(0);
    operation.value = absl::StrCat(number_, ".", ++puts_);
    value = ValueNamed(operation.value, value_bytes);
    mutation.value = value;
  }
  operation.invoked = NowUs();
  const absl::StatusOr<WriteResult> result = client_->Write(mutation);
  const absl::Status& status = result.status();
  // The SDK does not return the version that it met, so nothing can be checked.
  if (mutation.if_version && absl::IsFailedPrecondition(status)) return 0;
  if (result.ok()) {
    operation.answer = Answer::kOk;
    operation.version = result->version;
  } else if (absl::IsNotFound(status)) {
    operation.answer = Answer::kNotFound;
  } else if (WriteOutcomeOf(status) == WriteOutcome::kNotApplied) {
    operation.answer = Answer::kRefused;
  }
  if (operation.answer != Answer::kUnknown) operation.answered = NowUs();
  operations_.push_back(operation);
  if (result.ok() || absl::IsNotFound(status)) return operation.version;
  return status;
}

absl::Status Recorder::Get(std::span<const std::string> keys,
                           const ReadOptions& options, bool is_final) {
  using checkers::Answer;
  absl::Status status;
  for (const std::string& key : keys) {
    operations_.push_back({.answer = Answer::kRefused,
                           .final_read = is_final,
                           .client = number_,
                           .replica = options.replica,
                           .key = key,
                           .invoked = NowUs()});
    const auto record = [this, &status, &operation = operations_.back()](
                            const absl::StatusOr<ReadResult>& result) {
      operation.answered = NowUs();
      if (result.ok()) {
        operation.answer = Answer::kOk;
        operation.value = NameOfValue(result->value);
        operation.version = result->version;
      } else if (absl::IsNotFound(result.status())) {
        operation.answer = Answer::kNotFound;
      } else if (absl::IsDataLoss(result.status())) {
        operation.answer = Answer::kLost;
      } else {
        status.Update(result.status());
      }
    };
    client_->GetAsync(key, options, record);
  }
  while (client_->in_flight() > 0) client_->Poll(absl::Seconds(1));
  return status;
}

void Recorder::MoveTo(checkers::History* history) {
  for (; !operations_.empty(); operations_.pop_front()) {
    history->Invoke(std::move(operations_.front()));
  }
}

}  // namespace whale::bench::verify
