// The base of stores for tests. It derives the reads that share requests in a
// real cluster from Observe.
#ifndef WHALE_GATEWAY_TESTING_TEST_STORE_H_
#define WHALE_GATEWAY_TESTING_TEST_STORE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "gateway/store/store.h"

namespace whale::gateway {

class TestStore : public ClusterStore {
 public:
  // It keeps only the byte with the type, so that tests with short values
  // notice a command that takes a head for the value.
  void Head(std::string_view key, HeadDone&& done) override {
    ++heads;
    Observe(key,
            [done = std::move(done)](absl::StatusOr<Observation> read) mutable {
              if (!read.ok()) return done(read.status());
              KeyState state{.watermark = read->watermark};
              if (read->found) {
                const size_t length = read->found->value.size();
                const size_t kept = std::min<size_t>(length, 1);
                read->found->value.resize(kept);
                state.entry = Entry(*std::move(read->found), length - kept);
              }
              done(std::move(state));
            });
  }
  void GetInto(std::string_view key, client::ReadSink* sink, uint32_t index,
               size_t max_bytes) override {
    Observe(key, [=](const absl::StatusOr<Observation>& read) {
      if (!read.ok()) return sink->OnNoValue(index, read.status());
      if (!read->found) {
        return sink->OnAbsent(index, absl::NotFoundError("absent"),
                              read->watermark);
      }
      const ReadResult& found = *read->found;
      if (max_bytes != kAnyLength && found.value.size() > max_bytes) {
        return sink->OnTooLong(index, found.value.size());
      }
      client::ValueView view{.value = found.value,
                             .version = found.version,
                             .typed = found.typed,
                             .watermark = read->watermark};
      if (found.lifetime != absl::InfiniteDuration()) {
        view.lifetime_ms = absl::ToInt64Milliseconds(found.lifetime);
        view.expires_ms = absl::ToUnixMillis(found.expires);
      }
      sink->OnValue(index, view);
    });
  }
  void ObserveShared(std::string key, Client::ObserveDone done) override {
    Observe(key, [this, done = std::move(done)](
                     absl::StatusOr<Observation> read) mutable {
      if (read.ok() && read->found &&
          read->found->value.size() > max_shared_bytes) {
        return Observe(read->unchanged.key, std::move(done));
      }
      done(std::move(read));
    });
  }

  // Delivers a page at a time, each as if it had its own request.
  void Snapshot(const client::SnapshotRequest& request,
                client::TakePart take) override {
    TakeSnapshot(request, [this, take = std::move(take)](
                              absl::StatusOr<WholeSnapshot> whole) mutable {
      if (whole.ok()) return SendPage(*std::move(whole), 0, std::move(take));
      take(whole.status());
    });
  }
  struct WholeSnapshot {
    std::string bytes;
    uint64_t watermark = 0;
  };
  using WholeDone = absl::AnyInvocable<void(absl::StatusOr<WholeSnapshot>)>;
  virtual void TakeSnapshot(const client::SnapshotRequest& request,
                            WholeDone done) = 0;
  virtual void AwaitPage(Client::WaitDone done) = 0;

  size_t page_bytes = 1 << 20;
  int heads = 0;
  size_t max_shared_bytes = SIZE_MAX;  // a longer value takes a second read

 private:
  void SendPage(WholeSnapshot whole, size_t offset, client::TakePart take) {
    const std::string_view page =
        std::string_view(whole.bytes).substr(offset, page_bytes);
    offset += page.size();
    const size_t rest_bytes = whole.bytes.size() - offset;
    if (!take(client::SnapshotPart{page, rest_bytes, whole.watermark}) ||
        rest_bytes == 0)
      return;
    AwaitPage([this, whole = std::move(whole), offset,
               take = std::move(take)](const absl::Status& status) mutable {
      if (status.ok())
        return SendPage(std::move(whole), offset, std::move(take));
      take(status);
    });
  }
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_TESTING_TEST_STORE_H_
