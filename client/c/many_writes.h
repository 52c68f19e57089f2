// The writes of one WHALE_PUT_MANY or WHALE_DELETE_MANY, and the memory of
// their results.
//
// Thread-safety: as the client, but Make and CopyBytes need none. Ownership: it
// lives until `done` has run or the client is destroyed, and never moves.
#ifndef WHALE_CLIENT_C_MANY_WRITES_H_
#define WHALE_CLIENT_C_MANY_WRITES_H_

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/core/bulk_write.h"
#include "whale/client.h"
#include "whale/whale.h"

namespace whale::c {

class ManyWrites final : public client::WriteList {
 public:
  // Checks the keys and values of `given`, and refers to their bytes.
  static absl::StatusOr<std::shared_ptr<ManyWrites>> Make(
      const whale_operation& given, const WriteOptions& options);

  // For a call that returns before its writes have started.
  void CopyBytes();
  // `done` is as in BulkWrite.
  void Start(Client* sdk, const client::Caller& caller, client::Done done);
  client::BulkWrite& bulk() { return bulk_; }

  // These two are for afterwards.
  std::span<const uint64_t> versions() const { return versions_; }
  std::span<const whale_written> written() const { return written_; }

  size_t size() const override { return versions_.size(); }
  client::Operation At(size_t index) const override;
  void OnResult(size_t index, client::OperationResult&& result) override;

 private:
  // Strings without separators.
  struct Joined {
    absl::Status Split(const char* name, const void* data, size_t data_bytes,
                       const uint32_t* lengths, size_t count);
    std::string_view At(size_t index) const {
      return {bytes.data() + starts[index], starts[index + 1] - starts[index]};
    }

    std::string_view bytes;
    std::vector<size_t> starts;  // and the end of the last one
    std::string copy;
  };

  client::Operation pattern_;  // all but key and value
  Joined keys_;
  Joined values_;
  client::BulkWrite bulk_{this};
  std::vector<uint64_t> versions_;
  std::vector<whale_written> written_;
  std::forward_list<std::string> messages_;
};

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_MANY_WRITES_H_
