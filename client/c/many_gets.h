// The gets of one WHALE_GET_MANY, and the memory of their results.
//
// Thread-safety: as the client. Ownership: it lives until `done` has run or the
// client is destroyed. It never moves, because its members point to each other.
#ifndef WHALE_CLIENT_C_MANY_GETS_H_
#define WHALE_CLIENT_C_MANY_GETS_H_

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "client/base/read_sink.h"
#include "client/c/request.h"
#include "client/core/core.h"
#include "whale/client.h"
#include "whale/whale.h"

namespace whale::c {

class ManyGets final : public client::ReadSink {
 public:
  // Copies the keys. REQUIRES: the request is a WHALE_GET_MANY.
  ManyGets(Client* sdk, const Request& request, const client::Caller& caller);
  ManyGets(const ManyGets&) = delete;
  ManyGets& operator=(const ManyGets&) = delete;

  // `done` runs inside the client's step, or at once if there are no keys.
  void Start(client::Core::Done done);

  // These two are for afterwards. The status is OK, or kCancelled.
  const absl::Status& status() const { return status_; }
  std::span<const whale_read> reads() const { return reads_; }

 private:
  void OnValue(uint32_t index, const client::ValueView& found) override;
  void OnNoValue(uint32_t index, const absl::Status& status) override;
  void OnTooLong(uint32_t index, size_t value_bytes) override;
  void LeaveOut(uint32_t index);
  const char* Keep(const client::ValueView& found);
  void EndOne();

  client::Core* const core_;
  const client::Core::GetOptions options_;
  const client::Caller caller_;
  const std::string joined_keys_;
  std::vector<std::string_view> keys_;
  client::Core::Done done_;
  int64_t started_ns_ = 0;
  size_t unfinished_ = 0;
  size_t kept_bytes_ = 0;
  size_t long_bytes_ = 0;  // of the values that were asked for again
  absl::Status status_;
  std::vector<whale_read> reads_;
  // Short values share a block, which never grows beyond its capacity.
  std::forward_list<std::string> blocks_;
  std::forward_list<std::string> long_values_;
  std::forward_list<std::string> messages_;
};

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_MANY_GETS_H_
