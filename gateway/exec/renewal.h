// Writes the new TTLs of a script across groups, each on the condition of the
// version that the script has read.
//
// After a conflict, the script runs again on new reads of only the keys that
// others have changed. So a script that adds to a TTL adds once, and one of a
// hundred busy locks does not start from the beginning each time.
//
// Thread-safety: none. Ownership: the script's step owns it.
#ifndef WHALE_GATEWAY_EXEC_RENEWAL_H_
#define WHALE_GATEWAY_EXEC_RENEWAL_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "gateway/call/call.h"
#include "gateway/store/expiry.h"

namespace whale::gateway {

class Renewal {
 public:
  // `lost`: the keys that others have changed. An error outweighs them.
  using Done = absl::AnyInvocable<void(const absl::Status& status,
                                       const std::vector<std::string>& lost)>;

  explicit Renewal(Call* call) : call_(*call) {}

  // `done` may run at once, and may destroy this.
  // REQUIRES: the batch has only puts, and a condition for each, sorted by key.
  void Write(Batch batch, Done done);
  bool has_written() const { return !renewed_.empty(); }

 private:
  struct Renewed {
    uint64_t read_version = 0;
    uint64_t written_version = 0;
    Expiry expiry;
  };

  void Continue();
  void Send(Mutation put);

  Call& call_;
  absl::flat_hash_map<std::string, Renewed> renewed_;
  // Of the present Write.
  Batch batch_;
  Done done_;
  size_t next_ = 0;
  size_t in_flight_ = 0;
  absl::Status error_;
  std::vector<std::string> lost_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_RENEWAL_H_
