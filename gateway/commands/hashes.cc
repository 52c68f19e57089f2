// Commands on hashes.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/check.h"
#include "gateway/call/lifetime_arguments.h"
#include "gateway/commands/collections.h"
#include "gateway/exec/edits.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

template <void (*kAnswer)(Call&, const Collection&)>
void ReadHash(Call& call) {
  ReadCollection<CollectionType::kHash, kAnswer>(call);
}

// ----------------------------------------------------------------------- reads

// HGET and HMGET. A field may be named many times.
void ReplyFields(Call& call, const Collection& hash) {
  constexpr size_t kMaxFieldsBytes = 64 << 20;
  Reply& reply = call.reply();
  if (call.command().name == "hmget") reply.Array(call.size() - 2);
  for (const std::string_view name : call.arguments().subspan(2)) {
    if (const Collection::Element* const field = hash.Find(name)) {
      reply.Bulk(field->value);
    } else {
      reply.Null();
    }
    if (reply.text().size() > kMaxFieldsBytes) {
      return reply.Error(
          "ERR the values have more than 64 MiB together; get fewer at a time");
    }
  }
}

void ReplyFieldLength(Call& call, const Collection& hash) {
  const Collection::Element* const field = hash.Find(call[2]);
  call.reply().Integer(field == nullptr ? 0 : std::ssize(field->value));
}

void ReplyAllFields(Call& call, const Collection& hash) {
  call.reply().Map(hash.size());
  for (const Collection::Element& field : hash.elements()) {
    call.reply().Bulk(field.name);
    call.reply().Bulk(field.value);
  }
}

template <std::string_view Collection::Element::*kPart>
void ReplyOfEachField(Call& call, const Collection& hash) {
  call.reply().Array(hash.size());
  for (const Collection::Element& field : hash.elements()) {
    call.reply().Bulk(field.*kPart);
  }
}

void RunHScan(Call& call) {
  if (HasScanCursor(call)) ReadHash<&ReplyScanned>(call);
}

void RunHRandField(Call& call) {
  if (HasSampleArguments(call, /*may_have_values=*/true)) {
    ReadHash<&ReplySample>(call);
  }
}

// ---------------------------------------------------------------------- writes

constexpr CollectionType kHashType = CollectionType::kHash;

void RunHSet(Call& call) {
  if (call.size() % 2 == 1) return call.FinishWithWrongSize();
  Entry* const hash = UpdateCollection(call, kHashType);
  if (hash == nullptr) return;
  std::vector<Collection::Element> fields;
  for (size_t i = 2; i < call.size(); i += 2) {
    fields.push_back({call[i], call[i + 1]});
  }
  const auto added = PutElements(call, *hash, kHashType, std::move(fields));
  if (!added) return;
  if (call.command().name == "hmset") return call.reply().Ok();
  call.reply().Integer(static_cast<int64_t>(*added));
}

// HGETDEL KEY FIELDS COUNT FIELD...
void RunHGetDel(Call& call) {
  Entry* const hash = UpdateCollection(call, kHashType);
  if (hash == nullptr) return;
  Reply& reply = call.reply();
  const auto names = call.arguments().subspan(4);
  const int64_t count = ParseInteger(call[3]).value_or(0);
  if (!call.Is(2, "fields")) {
    return reply.Error(
        "ERR Mandatory argument FIELDS is missing or not at the right "
        "position");
  }
  if (count < 1)
    return reply.Error("ERR Number of fields must be a positive integer");
  if (count != std::ssize(names)) {
    return reply.Error(
        "ERR The `numfields` parameter must match the number of arguments");
  }
  reply.Array(names.size());
  // One by one, since a field that is named twice is gone the second time.
  for (const std::string_view& name : names) {
    const Collection::Element* const field =
        hash->exists() ? hash->collection()->Find(name) : nullptr;
    field != nullptr ? reply.Bulk(field->value) : reply.Null();
    hash->RemoveElements({&name, 1});
  }
}

// HSETEX KEY [FNX | FXX] [KEEPTTL] FIELDS COUNT FIELD VALUE..., in any order.
struct HSetExArguments {
  // Returns the error for the client; else nothing.
  std::string Parse(const Call& call) {
    std::string error;
    for (size_t i = 2; i < call.size() && error.empty(); ++i) {
      if (call.Is(i, "fields")) {
        error = TakeFields(call, &i);
      } else if (call.Is(i, "fnx") || call.Is(i, "fxx")) {
        if (must_exist)
          return "ERR Only one of FXX or FNX arguments can be specified";
        must_exist = call.Is(i, "fxx");
      } else if (!call.Is(i, "keepttl") && !TimeKindOf(call, i)) {
        return "ERR unknown argument: " + std::string(call[i]);
      } else if (std::exchange(keeps_ttls, true)) {
        return "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be "
               "specified";
      } else if (!call.Is(i, "keepttl")) {
        return "ERR fields have no TTLs here, and nothing was written; leave "
               "the TTL out, and use EXPIRE on the key";
      }
    }
    return error;
  }

  // Leaves `*i` at the last value.
  std::string_view TakeFields(const Call& call, size_t* i) {
    constexpr std::string_view kTooFew = "ERR wrong number of arguments";
    if (!fields.empty()) return "ERR FIELDS keyword specified multiple times";
    if (++*i == call.size()) return kTooFew;
    const int64_t count = ParseInteger(call[*i]).value_or(0);
    if (count < 1 || count > INT32_MAX) return "ERR invalid number of fields";
    if (*i + 2 * count >= call.size()) return kTooFew;
    for (; std::ssize(fields) < count; *i += 2)
      fields.push_back({call[*i + 1], call[*i + 2]});
    return {};
  }

  std::vector<Collection::Element> fields;
  std::optional<bool> must_exist;  // each of the fields; false: none may
  bool keeps_ttls = false;
};

void RunHSetEx(Call& call) {
  HSetExArguments given;
  const std::string error = given.Parse(call);
  if (!error.empty()) return call.FinishWithError(error);
  // Without FIELDS, the arity needs more words than there are options.
  WHALE_DCHECK(!given.fields.empty());
  Entry* const hash = UpdateCollection(call, kHashType);
  if (hash == nullptr) return;
  const auto breaks_condition = [&](const Collection::Element& field) {
    return given.must_exist !=
           (hash->exists() && hash->collection()->Find(field.name) != nullptr);
  };
  if (given.must_exist && std::ranges::any_of(given.fields, breaks_condition))
    return call.reply().Integer(0);
  if (PutElements(call, *hash, kHashType, std::move(given.fields)))
    call.reply().Integer(1);
}

// Sets the field of argument 2 to what `change` makes of it, or of null. That
// writes the reply, and returns nullopt to leave the field alone.
void ChangeField(
    Call& call,
    absl::FunctionRef<std::optional<std::string>(const Collection::Element*)>
        change) {
  Entry* const hash = UpdateCollection(call, kHashType);
  if (hash == nullptr) return;
  const std::optional<std::string> value =
      change(hash->exists() ? hash->collection()->Find(call[2]) : nullptr);
  if (value) PutElements(call, *hash, kHashType, {{call[2], *value}});
}

std::nullopt_t Refuse(Call& call, std::string_view error) {
  call.reply().Error(error);
  return std::nullopt;
}

void RunHSetNx(Call& call) {
  ChangeField(call, [&call](const auto* field) -> std::optional<std::string> {
    call.reply().Integer(field == nullptr ? 1 : 0);
    if (field != nullptr) return std::nullopt;
    return std::string(call[3]);
  });
}

void RunHIncrBy(Call& call) {
  const std::optional<int64_t> by = ParseInteger(call[3]);
  if (!by) return call.FinishWithError(kNotAnInteger);
  ChangeField(call, [&](const auto* field) -> std::optional<std::string> {
    std::optional<int64_t> sum = field ? ParseInteger(field->value) : 0;
    if (!sum) return Refuse(call, "ERR hash value is not an integer");
    if (__builtin_add_overflow(*sum, *by, &*sum)) {
      return Refuse(call, "ERR increment or decrement would overflow");
    }
    call.reply().Integer(*sum);
    return std::to_string(*sum);
  });
}

void RunHIncrByFloat(Call& call) {
  const std::optional<long double> by = ParseFloat(call[3]);
  if (!by) return call.FinishWithError("ERR value is not a valid float");
  if (!std::isfinite(*by)) {
    return call.FinishWithError("ERR value is NaN or Infinity");
  }
  ChangeField(call, [&](const auto* field) -> std::optional<std::string> {
    const std::optional<long double> old = field ? ParseFloat(field->value) : 0;
    if (!old) return Refuse(call, "ERR hash value is not a float");
    if (!std::isfinite(*old + *by)) {
      return Refuse(call, "ERR increment would produce NaN or Infinity");
    }
    call.reply().Bulk(FormatFloat(*old + *by));
    return FormatFloat(*old + *by);
  });
}

constexpr EditForm kHSetEdit{kHashType, wire::Edit::kPut};
constexpr EditForm kHMSetEdit{kHashType, wire::Edit::kPut, &ReplyOkIfDone};
constexpr EditForm kHSetNxEdit{kHashType, wire::Edit::kPutIfAbsent};
constexpr EditForm kHDelEdit{kHashType, wire::Edit::kRemove};
constexpr EditForm kHIncrByEdit{kHashType, wire::Edit::kIncrement};

constexpr Command kHashes[] = {
    {"hget", 3, kReads, kOneKey, "hash", "Returns the value of a field",
     &ReadElements<kHashType, &ReplyFields>},
    {"hmget", -3, kReads, kOneKey, "hash", "Returns the values of fields",
     &ReadElements<kHashType, &ReplyFields>},
    {"hgetall", 2, kReads, kOneKey, "hash", "Returns all fields and values",
     &ReadHash<&ReplyAllFields>},
    {"hkeys", 2, kReads, kOneKey, "hash", "Returns the names of all fields",
     &ReadHash<&ReplyOfEachField<&Collection::Element::name>>},
    {"hvals", 2, kReads, kOneKey, "hash", "Returns the values of all fields",
     &ReadHash<&ReplyOfEachField<&Collection::Element::value>>},
    {"hlen", 2, kReads, kOneKey, "hash", "Counts the fields",
     &ReadElements<kHashType, &ReplySize>},
    {"hexists", 3, kReads, kOneKey, "hash", "Tells whether a field exists",
     &ReadElements<kHashType, &ReplyWhetherFound>},
    {"hstrlen", 3, kReads, kOneKey, "hash",
     "Returns the length of a field's value",
     &ReadElements<kHashType, &ReplyFieldLength>},
    {"hscan", -3, kReads, kOneKey, "hash",
     "Returns the fields that match a pattern", &RunHScan},
    {"hrandfield", -2, kReads, kOneKey, "hash", "Returns fields at random",
     &RunHRandField},
    {"hset", -4, kRewrites, kOneKey, "hash", "Sets the values of fields",
     &RunHSet, nullptr, &kHSetEdit},
    {"hmset", -4, kRewrites, kOneKey, "hash", "The old form of HSET", &RunHSet,
     nullptr, &kHMSetEdit},
    {"hsetnx", 4, kRewrites, kOneKey, "hash",
     "Sets the value of a field that does not exist", &RunHSetNx, nullptr,
     &kHSetNxEdit},
    {"hsetex", -6, kRewrites, kOneKey, "hash",
     "Sets the values of fields, on a condition if asked, without a TTL",
     &RunHSetEx},
    {"hgetdel", -5, kRewrites, kOneKey, "hash",
     "Deletes fields and returns their values", &RunHGetDel},
    {"hdel", -3, kRewrites, kOneKey, "hash", "Deletes fields",
     [](Call& call) { RemoveNamed(call, kHashType); }, nullptr, &kHDelEdit},
    {"hincrby", 4, kRewrites, kOneKey, "hash", "Adds to the number in a field",
     &RunHIncrBy, nullptr, &kHIncrByEdit},
    {"hincrbyfloat", 4, kRewrites, kOneKey, "hash",
     "Adds to a number with decimals in a field", &RunHIncrByFloat},
};

}  // namespace

std::span<const Command> HashCommands() { return kHashes; }

}  // namespace whale::gateway
