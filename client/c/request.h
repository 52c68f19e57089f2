// Operations of whale/whale.h, checked and in terms of the C++ SDK.
#ifndef WHALE_CLIENT_C_REQUEST_H_
#define WHALE_CLIENT_C_REQUEST_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "whale/client.h"
#include "whale/whale.h"

namespace whale::c {

// The type of a Request that commits its batch.
inline constexpr uint32_t kCommitType = UINT32_MAX;

// The type of a whale_mutation that edits an existing hash or set. Only the
// Java client sends it (Native.java), because its value has the wire's bytes.
inline constexpr uint32_t kEditType = 0x45444954;

// As WHALE_OBSERVE_MANY, by ObserveSnapshot. Only the Python package sends it,
// because it has its own transactions.
inline constexpr uint32_t kSnapshotType = 0x534e4150;

class ManyWrites;

struct Request {
  // The result refers to this request. REQUIRES: the type is one of a write.
  Mutation mutation() const;
  // Splits `key` by `key_lengths`.
  std::vector<std::string_view> keys() const;

  uint32_t type = 0;
  // They point to the caller's memory.
  std::string_view key;
  std::string_view value;
  std::vector<std::string_view> pieces;  // if there are any, they are the value
  uint64_t version = 0;
  int64_t amount = 0;
  WriteOptions write;
  ReadOptions read;  // its timeout is also that of lists, scans and waits
  uint64_t most_keys = 0;
  ListMode list_mode = ListMode::kKeys;
  bool with_reserved = false;
  std::string_view end;  // WHALE_SCAN, as the next two
  bool keys_only = false;
  bool if_sorted = false;
  std::vector<uint32_t> key_lengths;  // WHALE_GET_MANY: the parts of `key`
  Batch batch;
  // WHALE_PUT_MANY, WHALE_DELETE_MANY: in place of `key` and `value`.
  std::shared_ptr<ManyWrites> writes;
};

// Programs may be older or newer than this library, so the member `size` may
// differ from the size here. Errors:
//   kInvalidArgument  a null pointer, an unknown size, or flags and members
//                     that contradict each other or the type
//   kUnimplemented    the program uses what only a newer library knows
absl::StatusOr<Request> Parse(const whale_operation* operation);
absl::StatusOr<Request> Parse(const whale_mutation* mutation);
absl::StatusOr<Request> Parse(const whale_batch* batch);
// A put or delete of a batch.
absl::StatusOr<Request> ParseMember(const whale_mutation* mutation);
// Returns nothing for 0, which stands for the client's timeout.
inline std::optional<absl::Duration> ParseTimeout(int64_t timeout_ms) {
  if (timeout_ms == 0) return std::nullopt;
  return absl::Milliseconds(timeout_ms);
}
// The flags of a commit.
absl::StatusOr<Durability> ParseDurability(uint32_t flags);
// The arguments of whale_read_changes(), with the same errors.
absl::StatusOr<ChangesOptions> ParseChanges(uint32_t shard, uint64_t from,
                                            uint32_t flags);

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_REQUEST_H_
