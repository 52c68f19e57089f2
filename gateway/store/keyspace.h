// The cluster with the rights of one token, as Redis's numbered databases.
//
// Thread-safety: none. Ownership: the store outlives this.
#ifndef WHALE_GATEWAY_STORE_KEYSPACE_H_
#define WHALE_GATEWAY_STORE_KEYSPACE_H_

#include <array>
#include <memory>
#include <optional>
#include <string_view>

#include "gateway/store/database_keys.h"
#include "gateway/store/store.h"

namespace whale::gateway {

class Keyspace {
 public:
  explicit Keyspace(ClusterStore* store) : store_(store) {}

  // The keys of one database, under the names that its clients use.
  Store& store(int number) { return number == 0 ? *store_ : Open(number); }

  ClusterStore& cluster() { return *store_; }
  // Which stored keys one step can change.
  KeyPlacement placement() const { return store_->placement(); }
  // Returns true if a group can have more than one key.
  bool has_groups() const;

 private:
  Store& Open(int number);

  ClusterStore* const store_;
  std::array<std::unique_ptr<Store>, kDatabaseCount - 1> numbered_;
};

// Returns nullopt if the text is not the number of a database.
std::optional<int> ParseDatabase(std::string_view text);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_KEYSPACE_H_
