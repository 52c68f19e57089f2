// GETs, MGETs and EXISTS that one snapshot serves. So they take effect at one
// moment, whatever others write.
//
// Thread-safety and ownership: as PlainCalls.
#ifndef WHALE_GATEWAY_EXEC_SNAPSHOT_READS_H_
#define WHALE_GATEWAY_EXEC_SNAPSHOT_READS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "gateway/exec/plain_calls.h"

namespace whale::gateway {

class SnapshotReads final : public PlainCalls {
 public:
  explicit SnapshotReads(Call* first) : PlainCalls(first) {}

  // For a call that runs by itself. Returns false, and has not started it, if
  // its keys fit into no snapshot.
  static bool TryAlone(Call& call);

 private:
  bool AddToRequest(Call& next) override;
  void SendRequest() override;
  bool Admit(uint64_t bytes);
  void OnValues(std::string_view bytes);
  void OnErrorAlone(const absl::Status& status);

  std::string names_;
  size_t name_count_ = 0;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_SNAPSHOT_READS_H_
