#include "client/sdk/observe_many.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "client/base/read_sink.h"
#include "client/sdk/conversions.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_impl.h"
#include "common/check.h"

namespace whale::client {
namespace {

class ObservationSink final : public ReadSink {
 public:
  // `done` runs inside the client's step, or at once if there are no keys.
  void Start(Client* client, std::span<const std::string_view> keys,
             const ReadOptions& options, Done done) {
    if (keys.empty()) {
      done({});
      return;
    }
    done_ = std::move(done);
    left_ = keys.size();
    observations_.resize(keys.size());
    auto& impl = ClientInternals::ImplOf(*client);
    const GetOptions get = impl.GetOptionsOf(options);
    for (size_t i = 0; i < keys.size(); ++i) {
      observations_[i].unchanged.key = keys[i];
      impl.core().Get(keys[i], get, this, static_cast<uint32_t>(i));
    }
  }

  Observations Take() {
    if (!status_.ok()) return status_;
    return std::move(observations_);
  }

  void OnValue(uint32_t index, const ValueView& found) override {
    OperationResult result{.watermark = found.watermark};
    TakeValue(found, &result);
    Keep(index, std::move(result));
  }
  void OnAbsent(uint32_t index, const absl::Status& not_found,
                uint64_t watermark) override {
    Keep(index, {.status = not_found, .watermark = watermark});
  }
  void OnNoValue(uint32_t index, const absl::Status& status) override {
    Keep(index, {.status = status});
  }

 private:
  void Keep(uint32_t index, OperationResult&& result) {
    Observation& observation = observations_[index];
    absl::StatusOr<Observation> made =
        ToObservation(std::move(observation.unchanged.key), std::move(result));
    if (made.ok()) {
      observation = *std::move(made);
    } else {
      status_.Update(made.status());
    }
    WHALE_CHECK(left_ > 0);
    if (--left_ == 0) std::exchange(done_, nullptr)({});
  }

  Done done_;
  size_t left_ = 0;
  absl::Status status_;
  std::vector<Observation> observations_;
};

}  // namespace

Observations ObserveMany(Client* client, std::span<const std::string_view> keys,
                         const ReadOptions& options) {
  WHALE_CHECK(client != nullptr);
  ObservationSink sink;
  ClientInternals::ImplOf(*client).Await(
      [&](Done done) { sink.Start(client, keys, options, std::move(done)); });
  return sink.Take();
}

void ObserveManyAsync(Client* client, std::span<const std::string_view> keys,
                      const ReadOptions& options,
                      absl::AnyInvocable<void(Observations)> done) {
  WHALE_CHECK(client != nullptr);
  auto owned = std::make_unique<ObservationSink>();
  ObservationSink* const sink = owned.get();
  sink->Start(
      client, keys, options,
      ClientInternals::ImplOf(*client).Later(
          [owned = std::move(owned), done = std::move(done)](
              const OperationResult&) mutable { done(owned->Take()); }));
}

}  // namespace whale::client
