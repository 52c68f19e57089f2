#include "client/c/request.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <numeric>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/c/many_writes.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::c {
namespace {

// The sizes of the structs in release 0.20.0. They stay when members are added.
constexpr size_t kMinOperationSize =
    offsetof(whale_operation, key_count) + sizeof(whale_operation::key_count);
constexpr size_t kMinMutationSize =
    offsetof(whale_mutation, timeout_ms) + sizeof(whale_mutation::timeout_ms);
constexpr size_t kMinBatchSize =
    offsetof(whale_batch, timeout_ms) + sizeof(whale_batch::timeout_ms);
// More than any version will need.
constexpr size_t kMostSize = 4096;
constexpr size_t kMaxManyKeys = 1024;

constexpr uint32_t kKnownFlags = 2 * WHALE_WITH_TIMEOUT - 1;
constexpr uint32_t kMutationOnlyFlags = WHALE_IF_ABSENT | WHALE_IF_PRESENT |
                                        WHALE_IF_VALUE | WHALE_RETURN_OLD |
                                        WHALE_TYPED;

// What a type uses beside its key.
struct Traits {
  uint32_t flags = 0;
  bool is_write = false;
  bool has_value = false;
  bool has_pieces = false;
  bool has_version = false;
  bool has_amount = false;
};

// The SDK says why a condition does not suit a write.
constexpr uint32_t kWriteFlags = WHALE_REPLICATED | kMutationOnlyFlags;
constexpr uint32_t kValueFlags = kWriteFlags | WHALE_KEEP_LIFETIME;

absl::Status NewerProgram(std::string_view what) {
  return absl::UnimplementedError(absl::StrCat(
      "the program uses ", std::string(what),
      " that this version of libwhale does not know; update libwhale"));
}

absl::StatusOr<Traits> TraitsOf(uint32_t type) {
  switch (type) {
    case 0:
      return absl::InvalidArgumentError("the operation has no type");
    case WHALE_GET:
    case WHALE_HEAD:
    case WHALE_GET_MANY:
    case WHALE_OBSERVE:
    case WHALE_OBSERVE_MANY:
      return Traits{.flags = WHALE_ANY_REPLICA | WHALE_SESSION | WHALE_STALE |
                             WHALE_AT_REPLICA};
    case WHALE_PUT:
    case WHALE_COMPARE_AND_PUT:
      return Traits{.flags = kValueFlags,
                    .is_write = true,
                    .has_value = true,
                    .has_pieces = true,
                    .has_version = type == WHALE_COMPARE_AND_PUT};
    case WHALE_DELETE:
    case WHALE_DELETE_IF:
    case WHALE_SET_LIFETIME:
      return Traits{.flags = kWriteFlags,
                    .is_write = true,
                    .has_version = type == WHALE_DELETE_IF};
    case WHALE_INCREMENT:
      return Traits{.flags = kValueFlags, .is_write = true, .has_amount = true};
    case WHALE_APPEND:
      return Traits{.flags = kValueFlags, .is_write = true, .has_value = true};
    case WHALE_PUT_MANY:
      return Traits{.flags = WHALE_REPLICATED | WHALE_KEEP_LIFETIME};
    case WHALE_DELETE_MANY:
      return Traits{.flags = WHALE_REPLICATED};
    case kEditType:
      return Traits{.is_write = true, .has_value = true};
    case WHALE_LIST_KEYS:
      return Traits{.flags = WHALE_WITH_RESERVED};
    case WHALE_COUNT_KEYS:
      return Traits{.flags = WHALE_WITH_RESERVED | WHALE_ESTIMATE};
    case WHALE_SCAN:
      return Traits{.flags = WHALE_WITH_RESERVED | WHALE_KEYS_ONLY |
                             WHALE_IF_SORTED};
    case WHALE_WAIT_REPLICATED:
    case kSnapshotType:
      return Traits{};
    default:
      return NewerProgram(absl::StrCat("an operation of type ", type, ","));
  }
}

// Takes the members that the program knows. The others stay 0. `name`: that of
// the struct, without "whale_".
template <typename Struct>
absl::StatusOr<Struct> Copy(const Struct* given, size_t min_size,
                            const char* name) {
  if (given == nullptr) {
    return absl::InvalidArgumentError(absl::StrCat("the ", name, " is NULL"));
  }
  const size_t size = given->size;
  if (size < min_size || size > kMostSize) {
    const bool may_be_old = size != 0 && size < min_size;
    return absl::InvalidArgumentError(
        absl::StrCat("the ", name, "'s size is ", size,
                     "; set it to sizeof(whale_", name, ")",
                     may_be_old ? ". If the program was compiled with a "
                                  "whale.h from before 0.20.0, compile it again"
                                : ""));
  }
  const auto* const bytes = reinterpret_cast<const char*>(given);
  if (size > sizeof(Struct) &&
      std::any_of(bytes + sizeof(Struct), bytes + size,
                  [](char byte) { return byte != 0; })) {
    return NewerProgram(absl::StrCat("a member of whale_", name));
  }
  Struct copy = {};
  std::memcpy(&copy, given, std::min(size, sizeof(copy)));
  return copy;
}

absl::StatusOr<std::string_view> Bytes(std::string_view name, const void* data,
                                       size_t bytes) {
  if (data == nullptr && bytes > 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the ", std::string(name), " is NULL but has ", bytes, " bytes"));
  }
  // The SDK checks the exact limits. This keeps it from copying more.
  if (bytes > kMaxValueBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the ", std::string(name), " has ", bytes, " bytes; keys have 1 to ",
        kMaxKeyBytes, ", and values at most ", kMaxValueBytes));
  }
  return std::string_view(static_cast<const char*>(data), bytes);
}

absl::Status ParseFlags(uint32_t flags, const Traits& traits,
                        Request* request) {
  flags &= ~uint32_t{WHALE_WITH_TIMEOUT};  // every type takes it
  if (flags == 0) return absl::OkStatus();
  if ((flags & ~kKnownFlags) != 0) return NewerProgram("a flag");
  if ((flags & ~traits.flags) != 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the flags ", flags & ~traits.flags,
        " have no meaning for an operation of type ", request->type));
  }
  const auto has = [flags](uint32_t flag) { return (flags & flag) != 0; };
  if (has(WHALE_SESSION) && has(WHALE_STALE)) {
    return absl::InvalidArgumentError(
        "use either WHALE_SESSION or WHALE_STALE, not both");
  }
  if (has(WHALE_REPLICATED)) {
    request->write.durability = Durability::kReplicated;
  }
  request->write.keep_lifetime = has(WHALE_KEEP_LIFETIME);
  request->write.if_absent = has(WHALE_IF_ABSENT);
  request->write.if_present = has(WHALE_IF_PRESENT);
  request->write.return_old = has(WHALE_RETURN_OLD);
  request->write.typed = has(WHALE_TYPED);
  request->read.any_replica = has(WHALE_ANY_REPLICA);
  if (has(WHALE_SESSION)) request->read.consistency = Consistency::kSession;
  if (has(WHALE_STALE)) request->read.consistency = Consistency::kStale;
  if (has(WHALE_ESTIMATE)) request->list_mode = ListMode::kEstimate;
  request->with_reserved = has(WHALE_WITH_RESERVED);
  request->keys_only = has(WHALE_KEYS_ONLY);
  request->if_sorted = has(WHALE_IF_SORTED);
  return absl::OkStatus();
}

// The members that whale_operation and whale_mutation both have.
template <typename Struct>
absl::Status ParseShared(const Struct& given, const Traits& traits,
                         Request* request) {
  request->type = given.type;
  WHALE_RETURN_IF_ERROR(ParseFlags(given.flags, traits, request));
  WHALE_ASSIGN_OR_RETURN(request->key,
                         Bytes("key", given.key, given.key_bytes));
  WHALE_ASSIGN_OR_RETURN(request->value,
                         Bytes("value", given.value, given.value_bytes));
  request->version = given.version;
  if (given.lifetime_ms != 0) {
    request->write.lifetime = absl::Milliseconds(given.lifetime_ms);
  }
  return absl::OkStatus();
}

// Returns what is wrong with the members that are set, or null. To ignore one
// would turn a conditional write into a plain one.
const char* Contradiction(const whale_mutation& given, const Traits& traits) {
  if (!traits.is_write)
    return "this type changes no single key; use whale_run()";
  if (given.version != 0 && !traits.has_version) {
    return "only WHALE_COMPARE_AND_PUT and WHALE_DELETE_IF compare `version`";
  }
  if (given.value_bytes != 0 && !traits.has_value) {
    return "this type has no `value`; a condition is in `if_value`";
  }
  if (given.amount != 0 && !traits.has_amount) {
    return "only WHALE_INCREMENT has an `amount`";
  }
  if ((given.if_value != nullptr || given.if_value_bytes != 0) &&
      (given.flags & WHALE_IF_VALUE) == 0) {
    return "`if_value` needs the flag WHALE_IF_VALUE";
  }
  if (given.lifetime_ms != 0 && given.expires_unix_ms != 0) {
    return "give a TTL or a moment of expiry, not both";
  }
  if (given.piece_count == 0) return nullptr;
  if (!traits.has_pieces) return "only puts have `pieces`";
  if (given.value_bytes != 0) return "give `value` or `pieces`, not both";
  return given.pieces == nullptr ? "`pieces` is NULL but has a count" : nullptr;
}

absl::Status ParsePieces(const whale_mutation& given, Request* request) {
  if (given.piece_count > kMaxPieces) {
    return absl::InvalidArgumentError(
        absl::StrCat("the value has ", given.piece_count,
                     " pieces; values have at most ", kMaxPieces));
  }
  request->pieces.resize(given.piece_count);
  for (size_t i = 0; i < given.piece_count; ++i) {
    const whale_piece& piece = given.pieces[i];
    WHALE_ASSIGN_OR_RETURN(request->pieces[i],
                           Bytes("piece", piece.data, piece.bytes));
  }
  return absl::OkStatus();
}

absl::Status ParseKeyLengths(const whale_operation& given, Request* request) {
  if (given.type != WHALE_GET_MANY && given.type != WHALE_OBSERVE_MANY &&
      given.type != kSnapshotType) {
    return absl::InvalidArgumentError(
        "only operations on many keys have `key_lengths`");
  }
  const size_t max_keys =
      given.type == WHALE_GET_MANY ? kMaxManyKeys : kMaxBatchBytes / 64;
  if (given.key_count > max_keys) {
    return absl::InvalidArgumentError(
        absl::StrCat("the operation has ", given.key_count,
                     " keys; the limit is ", max_keys, ", so split it"));
  }
  if (given.key_lengths == nullptr && given.key_count != 0) {
    return absl::InvalidArgumentError("`key_lengths` is NULL but has a count");
  }
  std::vector<uint32_t>& lengths = request->key_lengths;
  lengths.assign(given.key_lengths, given.key_lengths + given.key_count);
  const uint64_t sum =
      std::accumulate(lengths.begin(), lengths.end(), uint64_t{0});
  if (sum == given.key_bytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("`key_lengths` add up to ", sum, ", but `key_bytes` is ",
                   given.key_bytes, "; join the keys without separators"));
}

// Their keys and values together have no limit.
absl::StatusOr<Request> ParseManyWrites(const whale_operation& given,
                                        const Traits& traits) {
  Request request;
  request.type = given.type;
  WHALE_RETURN_IF_ERROR(ParseFlags(given.flags, traits, &request));
  if (given.lifetime_ms != 0) {
    request.write.lifetime = absl::Milliseconds(given.lifetime_ms);
  }
  if ((given.flags & WHALE_WITH_TIMEOUT) != 0) {
    request.write.timeout = ParseTimeout(given.timeout_ms);
  }
  if (given.version != 0 || given.end_bytes != 0) {
    return absl::InvalidArgumentError(
        "a write of many keys has no `version` or `end`");
  }
  WHALE_ASSIGN_OR_RETURN(request.writes,
                         ManyWrites::Make(given, request.write));
  return request;
}

}  // namespace

// Takes only the members that the type uses: whale_run() ignores the others.
Mutation Request::mutation() const {
  Mutation made{.key = key, .options = write};
  if (type == WHALE_COMPARE_AND_PUT || type == WHALE_DELETE_IF) {
    made.if_version = version;
  }
  // No default, so that the compiler asks what a new type writes.
  switch (static_cast<whale_operation_type>(type)) {
    case WHALE_DELETE:
    case WHALE_DELETE_IF:
      made.type = MutationType::kDelete;
      break;
    case WHALE_SET_LIFETIME:
      made.type = MutationType::kSetLifetime;
      break;
    case WHALE_INCREMENT:
      made.type = MutationType::kIncrement;
      made.amount = amount;
      break;
    case WHALE_APPEND:
      made.type = MutationType::kAppend;
      made.value = value;
      break;
    case WHALE_PUT:
    case WHALE_COMPARE_AND_PUT:
      made.value = value;
      made.pieces = pieces;
      break;
    case WHALE_GET:
    case WHALE_HEAD:
    case WHALE_LIST_KEYS:
    case WHALE_WAIT_REPLICATED:
    case WHALE_COUNT_KEYS:
    case WHALE_OBSERVE:
    case WHALE_SCAN:
    case WHALE_GET_MANY:
    case WHALE_PUT_MANY:
    case WHALE_DELETE_MANY:
    case WHALE_OBSERVE_MANY:
      WHALE_CHECK_MSG(false, "the operation is no write");
  }
  return made;
}

std::vector<std::string_view> Request::keys() const {
  std::vector<std::string_view> split;
  split.reserve(key_lengths.size());
  size_t start = 0;
  for (const uint32_t length : key_lengths) {
    split.push_back(key.substr(start, length));
    start += length;
  }
  return split;
}

absl::StatusOr<Request> Parse(const whale_operation* operation) {
  WHALE_ASSIGN_OR_RETURN(const whale_operation given,
                         Copy(operation, kMinOperationSize, "operation"));
  WHALE_ASSIGN_OR_RETURN(const Traits traits, TraitsOf(given.type));
  if (given.type == WHALE_PUT_MANY || given.type == WHALE_DELETE_MANY) {
    return ParseManyWrites(given, traits);
  }
  Request request;
  if (given.type == WHALE_COUNT_KEYS) request.list_mode = ListMode::kCount;
  WHALE_RETURN_IF_ERROR(ParseShared(given, traits, &request));
  if (given.type == WHALE_INCREMENT || given.type == WHALE_APPEND ||
      (given.flags & kMutationOnlyFlags) != 0) {
    return absl::InvalidArgumentError(
        "increments, appends, conditions, old values and typed values need a "
        "whale_mutation; "
        "use whale_write() or whale_start_write()");
  }
  if ((given.flags & WHALE_AT_REPLICA) != 0) {
    if (given.version == 0 || given.version > UINT32_MAX) {
      return absl::InvalidArgumentError(absl::StrCat(
          given.version, " is no id of a server; whale status lists them"));
    }
    request.read.replica = static_cast<uint32_t>(given.version);
  }
  // Without the flag, the member counts only for a wait. So a program may have
  // left any value in it.
  if ((given.flags & WHALE_WITH_TIMEOUT) != 0 ||
      given.type == WHALE_WAIT_REPLICATED) {
    request.read.timeout = request.write.timeout =
        ParseTimeout(given.timeout_ms);
  }
  request.most_keys = given.most_keys;
  if (given.type == WHALE_GET_MANY || given.type == WHALE_OBSERVE_MANY ||
      given.key_count != 0) {
    WHALE_RETURN_IF_ERROR(ParseKeyLengths(given, &request));
  }
  if (given.end_bytes != 0) {
    if (given.type != WHALE_SCAN) {
      return absl::InvalidArgumentError("only WHALE_SCAN has an `end`");
    }
    WHALE_ASSIGN_OR_RETURN(request.end,
                           Bytes("end", given.end, given.end_bytes));
  }
  return request;
}

absl::StatusOr<Request> Parse(const whale_mutation* mutation) {
  WHALE_ASSIGN_OR_RETURN(const whale_mutation given,
                         Copy(mutation, kMinMutationSize, "mutation"));
  WHALE_ASSIGN_OR_RETURN(const Traits traits, TraitsOf(given.type));
  if (const char* const wrong = Contradiction(given, traits)) {
    return absl::InvalidArgumentError(wrong);
  }
  Request request;
  WHALE_RETURN_IF_ERROR(ParseShared(given, traits, &request));
  WHALE_RETURN_IF_ERROR(ParsePieces(given, &request));
  request.amount = given.amount;
  request.write.timeout = ParseTimeout(given.timeout_ms);
  if (given.expires_unix_ms != 0) {
    request.write.expires = absl::FromUnixMillis(given.expires_unix_ms);
  }
  if ((given.flags & WHALE_IF_VALUE) != 0) {
    WHALE_ASSIGN_OR_RETURN(
        request.write.if_value,
        Bytes("expected value", given.if_value, given.if_value_bytes));
  }
  return request;
}

absl::StatusOr<Request> ParseMember(const whale_mutation* mutation) {
  WHALE_ASSIGN_OR_RETURN(Request request, Parse(mutation));
  const uint32_t flags =
      request.type == WHALE_PUT ? WHALE_KEEP_LIFETIME | WHALE_TYPED : 0;
  if ((request.type != WHALE_PUT && request.type != WHALE_DELETE) ||
      (mutation->flags & ~flags) != 0 || !request.pieces.empty() ||
      request.write.timeout) {
    return absl::InvalidArgumentError(
        "a transaction has only puts and deletes, without conditions, old "
        "values, pieces, or a durability or timeout of their own");
  }
  return request;
}

absl::StatusOr<Durability> ParseDurability(uint32_t flags) {
  if ((flags & ~kKnownFlags) != 0) return NewerProgram("a flag");
  if (flags == 0) return Durability::kCommitted;
  if (flags == WHALE_REPLICATED) return Durability::kReplicated;
  return absl::InvalidArgumentError(
      "the only flag for a commit is WHALE_REPLICATED");
}

absl::StatusOr<Request> Parse(const whale_batch* batch) {
  WHALE_ASSIGN_OR_RETURN(const whale_batch given,
                         Copy(batch, kMinBatchSize, "batch"));
  constexpr size_t kMaxEntries = kMaxBatchBytes / 64;
  if (given.condition_count > kMaxEntries ||
      given.mutation_count > kMaxEntries) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the batch has too many conditions and writes for its limit of ",
        kMaxBatchBytes, " bytes, so split it"));
  }
  if (given.conditions == nullptr && given.condition_count != 0) {
    return absl::InvalidArgumentError("`conditions` is NULL but has a count");
  }
  Request request;
  request.type = kCommitType;
  WHALE_ASSIGN_OR_RETURN(
      request.batch.durability,
      ParseDurability(given.flags & ~uint32_t{WHALE_WITH_TIMEOUT}));
  request.batch.timeout = ParseTimeout(given.timeout_ms);
  for (size_t i = 0; i < given.condition_count; ++i) {
    const whale_condition& condition = given.conditions[i];
    WHALE_ASSIGN_OR_RETURN(const std::string_view key,
                           Bytes("key", condition.key, condition.key_bytes));
    request.batch.conditions.push_back(
        {std::string(key), condition.version, condition.absent_since});
  }
  // The elements are as long as the program's header says.
  const whale_mutation* mutation = given.mutations;
  for (size_t i = 0; i < given.mutation_count; ++i) {
    WHALE_ASSIGN_OR_RETURN(const Request member, ParseMember(mutation));
    request.batch.Add(member.mutation());
    mutation = reinterpret_cast<const whale_mutation*>(
        reinterpret_cast<const char*>(mutation) + mutation->size);
  }
  return request;
}

absl::StatusOr<ChangesOptions> ParseChanges(uint32_t shard, uint64_t from,
                                            uint32_t flags) {
  const bool follows_splits = (flags & WHALE_FOLLOWS_SPLITS) != 0;
  flags &= ~uint32_t{WHALE_FOLLOWS_SPLITS};
  if ((flags & ~kKnownFlags) != 0) return NewerProgram("a flag");
  if (flags != 0 && flags != WHALE_WITH_RESERVED) {
    return absl::InvalidArgumentError(
        "the flags for changes are WHALE_WITH_RESERVED and "
        "WHALE_FOLLOWS_SPLITS");
  }
  return ChangesOptions{.shard = shard,
                        .from = from,
                        .with_reserved = flags != 0,
                        .follows_splits = follows_splits};
}

}  // namespace whale::c
