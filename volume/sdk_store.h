// The core's Store on a whale::Client.
//
// Thread-safety: none.
#ifndef WHALE_VOLUME_SDK_STORE_H_
#define WHALE_VOLUME_SDK_STORE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "absl/time/time.h"
#include "client/sdk/internals.h"
#include "common/clock.h"
#include "volume/core/store.h"
#include "whale/client.h"

namespace whale::volume {

class SdkStore final : public Store {
 public:
  explicit SdkStore(std::unique_ptr<Client> client)
      : client_(std::move(client)) {}

  void Get(std::string_view key, GetDone done) override;
  void Put(std::string_view key, std::optional<uint64_t> expected_version,
           std::string_view value, PutDone done) override;
  void PutParts(std::string_view key, std::optional<uint64_t> expected_version,
                std::span<const std::string_view> parts, PutDone done) override;
  void List(std::string_view prefix, std::string_view cursor,
            ListDone done) override;
  void Pause(Done done) override;
  uint64_t FreshBits() override { return core().FreshBits(); }
  uint64_t loss_mark() const override { return client_->cluster().loss_mark; }
  bool is_rolled_back() const override { return core().is_rolled_back(); }

  // As those of Client, with the pauses.
  size_t Poll() { return client_->Poll() + EndPauses(); }
  size_t Poll(absl::Duration wait);
  absl::Duration PrepareWait();

  bool has_work() const { return client_->in_flight() > 0 || !pauses_.empty(); }
  Client& client() { return *client_; }
  whale::client::Core& core() const {
    return ClientInternals::CoreOf(*client_);
  }

 private:
  struct Paused {
    int64_t until_ns;
    Done done;
  };

  size_t EndPauses();
  absl::Duration UntilPauseEnds();

  const std::unique_ptr<Client> client_;
  BootClock clock_;
  std::deque<Paused> pauses_;  // all are equally long, so the first ends first
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_SDK_STORE_H_
