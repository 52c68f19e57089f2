#include "gateway/store/mutation.h"

#include "common/integer_text.h"
#include "common/units.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {
namespace {

bool NeedsString(const Mutation& mutation) {
  return mutation.options.return_old || mutation.options.if_value ||
         mutation.type == MutationType::kIncrement ||
         mutation.type == MutationType::kAppend;
}

bool IsMet(const Mutation& mutation, const Entry& entry) {
  const WriteOptions& options = mutation.options;
  if (mutation.if_version && (*mutation.if_version != 0) != entry.exists()) {
    return false;
  }
  if (entry.exists()) {
    return !options.if_absent &&
           (!options.if_value || *options.if_value == entry.value());
  }
  return !options.if_present && !options.if_value &&
         mutation.type != MutationType::kDelete &&
         mutation.type != MutationType::kSetLifetime;
}

Outcome AddToEntry(int64_t amount, Entry& entry) {
  const std::optional<int64_t> value =
      entry.exists() ? ParseInteger(entry.value()) : 0;
  if (!value) return {.error = kNotAnInteger};
  int64_t sum = 0;
  if (__builtin_add_overflow(*value, amount, &sum)) {
    return {.error = "ERR increment or decrement would overflow"};
  }
  entry.SetValue(std::to_string(sum));
  return {.is_done = true, .number = sum};
}

Outcome AppendToEntry(std::string_view suffix, Entry& entry) {
  const size_t size = entry.value().size() + suffix.size();
  if (size > kMaxValueBytes) return {.error = kValueTooLong};
  entry.MutableString().append(suffix);
  return {.is_done = true, .number = static_cast<int64_t>(size)};
}

}  // namespace

Outcome ApplyMutation(const Mutation& mutation, Entry& entry) {
  if (entry.is_typed() && NeedsString(mutation)) return {.error = kWrongType};
  const WriteOptions& options = mutation.options;
  Outcome outcome{.is_done = IsMet(mutation, entry)};
  if (options.return_old && entry.exists()) outcome.old_value = entry.value();
  if (!outcome.is_done) return outcome;
  switch (mutation.type) {
    case MutationType::kPut:
      entry.SetValue(std::string(mutation.value), options.typed);
      if (options.keep_lifetime) break;
      [[fallthrough]];
    case MutationType::kSetLifetime:
      entry.SetExpiry({options.lifetime, options.expires});
      break;
    case MutationType::kDelete:
      entry.Delete();
      break;
    case MutationType::kIncrement:
      return AddToEntry(mutation.amount, entry);
    case MutationType::kAppend:
      return AppendToEntry(mutation.value, entry);
  }
  return outcome;
}

std::optional<Outcome> OutcomeOfRefusal(const Mutation& mutation,
                                        const absl::Status& status) {
  if (absl::IsNotFound(status)) return Outcome();
  const bool is_not_met = absl::IsFailedPrecondition(status) &&
                          !IsWrongType(status) &&
                          mutation.type != MutationType::kIncrement;
  if (is_not_met && !mutation.options.return_old) return Outcome();
  return std::nullopt;
}

void ReplyOkIfDone(const Outcome& outcome, Reply* reply) {
  if (outcome.is_done) return reply->Ok();
  reply->Null();
}

void ReplyWhetherDone(const Outcome& outcome, Reply* reply) {
  reply->Integer(outcome.is_done ? 1 : 0);
}

void ReplyNumber(const Outcome& outcome, Reply* reply) {
  reply->Integer(outcome.number);
}

void ReplyOldValue(const Outcome& outcome, Reply* reply) {
  if (outcome.old_value) return reply->Bulk(*outcome.old_value);
  reply->Null();
}

}  // namespace whale::gateway
