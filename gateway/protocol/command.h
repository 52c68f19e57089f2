// The table of commands. Each file in commands/ has the rows of its group.
//
// Thread-safety: the table never changes.
#ifndef WHALE_GATEWAY_PROTOCOL_COMMAND_H_
#define WHALE_GATEWAY_PROTOCOL_COMMAND_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace whale::gateway {

class Call;
struct EditForm;

enum CommandFlag : uint32_t {
  kReads = 1 << 0,
  kWrites = 1 << 1,
  // The client needs no rights yet.
  kFree = 1 << 2,
  // Waits until all earlier commands of the client are finished, and later ones
  // wait for it. A transaction that contains it is not atomic.
  kExclusive = 1 << 3,
  // Is not queued by MULTI.
  kAtOnce = 1 << 4,
  // Writes one key through the executor, which keeps the order of that key.
  kUpdating = 1 << 5 | kWrites,
  // Runs a script.
  kScript = 1 << 6,
  // Names no key and uses all, so it must wait for all earlier writes.
  kAllKeys = 1 << 7 | kExclusive,
  // The argument before the first key says how many there are.
  kCountsKeys = 1 << 8,
  // Call::Read, Write and Update refuse a hash or set for it.
  kOnString = 1 << 9,
  // Its option DB may put the second key into another database.
  kNamesDatabase = 1 << 10,
  // May use keys that its arguments do not name.
  kFindsKeys = 1 << 11,
  // Its function only runs on drafts. See dispatch.h.
  kAtomic = 1 << 12,
  // It needs only the heads of its keys, and none of their values.
  kOnHeads = 1 << 13,
  // The primary can carry out some of its forms in order; see plain_calls.h.
  kPlain = 1 << 14,
  kRewrites = kUpdating | kAtomic,
};

inline constexpr std::string_view kNoAuth = "NOAUTH Authentication required.";
inline constexpr std::string_view kNotAnInteger =
    "ERR value is not an integer or out of range";
inline constexpr std::string_view kWrongType =
    "WRONGTYPE Operation against a key holding the wrong kind of value";

// Other clients of the thread wait while a pattern is compiled.
inline constexpr size_t kMaxPatternBytes = 1 << 20;
inline constexpr std::string_view kPatternTooLong =
    "ERR a pattern has at most 1 MiB";

inline constexpr std::string_view kValueTooLong =
    "ERR string exceeds maximum allowed size (4 MiB)";

// Which arguments of a command are keys. Argument 0 is the command's name.
struct KeyShape {
  int first;  // 0: none
  int last;   // negative: counted from the end
  int step;
};
inline constexpr KeyShape kNoKeys = {0, 0, 0};
inline constexpr KeyShape kOneKey = {1, 1, 1};
inline constexpr KeyShape kTwoKeys = {1, 2, 1};
inline constexpr KeyShape kOnlyKeys = {1, -1, 1};
inline constexpr KeyShape kKeyValuePairs = {1, -1, 2};
inline constexpr KeyShape kKeyAfterSubcommand = {2, 2, 1};
// For a command with kCountsKeys.
constexpr KeyShape CountedKeysFrom(int first, int step = 1) {
  return {first, first, step};
}

struct Command {
  std::string_view name;  // in lower case
  // Number of arguments with the name. Negative: at least so many.
  int arity;
  uint32_t flags;
  KeyShape keys;
  std::string_view group, summary;  // for COMMAND DOCS
  void (*run)(Call& call);
  // The form of a kAtomic command for keys of several groups.
  void (*across)(Call& call) = nullptr;
  // The form in which the primary carries it out; see exec/edits.h.
  const EditForm* edit = nullptr;
};

std::span<const Command> BitmapCommands();
std::span<const Command> ConnectionCommands();
std::span<const Command> CopyCommands();
std::span<const Command> CounterCommands();
std::span<const Command> DiagnosticCommands();
std::span<const Command> HashCommands();
std::span<const Command> InfoCommands();
std::span<const Command> IntrospectionCommands();
std::span<const Command> KeyCommands();
std::span<const Command> LifetimeCommands();
std::span<const Command> ListingCommands();
std::span<const Command> ScriptCommands();
std::span<const Command> SentinelCommands();
std::span<const Command> SetCommands();
std::span<const Command> SeveralKeysCommands();
std::span<const Command> SeveralSetsCommands();
std::span<const Command> SortCommands();
std::span<const Command> StringCommands();
std::span<const Command> TransactionCommands();

void RunClientList(Call& call);

// All of them.
std::span<const Command* const> Commands();
// The position in Commands().
size_t IndexOf(const Command& command);
// Returns nullptr if there is none. The name may have any case.
const Command* FindCommand(std::string_view name);

// Returns what a command that Redis has is about, such as "lists", if Whale
// lacks it for that reason; else nothing.
std::string_view MissingTypeOf(std::string_view name);
// Returns true for a missing command that controls a Redis server. Scripts and
// transactions refuse it as Redis does.
bool IsServerControl(std::string_view name);
// Returns true if Redis has this command and Whale does not.
bool IsMissingCommand(std::string_view name);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_PROTOCOL_COMMAND_H_
