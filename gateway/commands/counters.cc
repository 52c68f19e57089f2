// Commands that count.
#include <cmath>
#include <cstdint>
#include <limits>
#include <optional>

#include "gateway/call/call.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

constexpr std::string_view kNoFloat = "ERR value is not a valid float";

void AddToCounter(Call& call, int64_t amount) {
  call.Write({.type = MutationType::kIncrement, .amount = amount},
             &ReplyNumber);
}

void RunIncrBy(Call& call) {
  const std::optional<int64_t> by = ParseInteger(call[2]);
  if (!by) return call.FinishWithError(kNotAnInteger);
  AddToCounter(call, *by);
}

void RunDecrBy(Call& call) {
  const std::optional<int64_t> by = ParseInteger(call[2]);
  if (!by) return call.FinishWithError(kNotAnInteger);
  if (*by == std::numeric_limits<int64_t>::min()) {
    return call.FinishWithError("ERR decrement would overflow");
  }
  AddToCounter(call, -*by);
}

void RunIncrByFloat(Call& call) {
  Entry* const entry = call.Update();
  if (entry == nullptr) return;
  const std::optional<long double> value =
      entry->exists() ? ParseFloat(entry->value()) : 0;
  const std::optional<long double> by = ParseFloat(call[2]);
  if (!value || !by) return call.reply().Error(kNoFloat);
  const long double sum = *value + *by;
  if (!std::isfinite(sum)) {
    return call.reply().Error("ERR increment would produce NaN or Infinity");
  }
  entry->SetValue(FormatFloat(sum));
  call.reply().Bulk(entry->value());
}

constexpr Command kCounters[] = {
    {"incr", 2, kUpdating | kOnString | kPlain, kOneKey, "string",
     "Adds one to a number", [](Call& call) { AddToCounter(call, 1); }},
    {"decr", 2, kUpdating | kOnString | kPlain, kOneKey, "string",
     "Takes one from a number", [](Call& call) { AddToCounter(call, -1); }},
    {"incrby", 3, kUpdating | kOnString | kPlain, kOneKey, "string",
     "Adds to a number", &RunIncrBy},
    {"decrby", 3, kUpdating | kOnString | kPlain, kOneKey, "string",
     "Subtracts from a number", &RunDecrBy},
    {"incrbyfloat", 3, kRewrites | kOnString, kOneKey, "string",
     "Adds to a number with decimals", &RunIncrByFloat},
};

}  // namespace

std::span<const Command> CounterCommands() { return kCounters; }

}  // namespace whale::gateway
