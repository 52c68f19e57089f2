// What the core of volumes needs of a cluster. The SDK provides it, and so does
// the simulator.
//
// Thread-safety: none. Ownership: calls copy their arguments. Callbacks run
// later, never inside a call, and not at all once the store is destroyed.
// Errors: those of whale/client.h.
#ifndef WHALE_VOLUME_CORE_STORE_H_
#define WHALE_VOLUME_CORE_STORE_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

namespace whale::volume {

using Done = absl::AnyInvocable<void()>;

// What a key has.
struct Stored {
  std::string value;
  uint64_t version = 0;  // 0: the key is absent, or its value is lost
  bool is_lost = false;

  bool exists() const { return version != 0; }
};

// A page of Client::ListKeys.
struct Listing {
  struct Key {
    std::string key;
    uint64_t value_bytes = 0;
  };
  std::vector<Key> keys;
  std::string cursor;  // empty: it is the last page
};

class Store {
 public:
  using GetDone = absl::AnyInvocable<void(absl::StatusOr<Stored>)>;
  // Gets the key's new version.
  using PutDone = absl::AnyInvocable<void(absl::StatusOr<uint64_t>)>;
  using ListDone = absl::AnyInvocable<void(absl::StatusOr<Listing>)>;

  virtual ~Store() = default;

  virtual void Get(std::string_view key, GetDone done) = 0;
  // With `expected_version` a compare-and-put, else a plain put.
  virtual void Put(std::string_view key,
                   std::optional<uint64_t> expected_version,
                   std::string_view value, PutDone done) = 0;
  // As Put, for the concatenation of `parts`. Those in the program's registered
  // memory need not be copied: they stay unchanged until `done` runs.
  virtual void PutParts(std::string_view key,
                        std::optional<uint64_t> expected_version,
                        std::span<const std::string_view> parts, PutDone done) {
    std::string value;
    for (const std::string_view part : parts) value += part;
    Put(key, expected_version, value, std::move(done));
  }
  // Volumes also work without listings, but then ask for each page.
  virtual void List(std::string_view /*prefix*/, std::string_view /*cursor*/,
                    ListDone done) {
    Pause([done = std::move(done)]() mutable {
      done(absl::UnimplementedError("this store lists no keys"));
    });
  }
  // Runs `done` after a pause, so that retries do not flood the cluster.
  virtual void Pause(Done done) = 0;
  // Random bits that differ between copies of this process.
  virtual uint64_t FreshBits() = 0;
  // As ClusterInfo::loss_mark.
  virtual uint64_t loss_mark() const = 0;
  // The cluster was put back to a state without something that this store has
  // seen. No request reaches that state.
  virtual bool is_rolled_back() const { return false; }
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_STORE_H_
