#include "volume/sdk_store.h"

#include <algorithm>
#include <string>

#include "absl/time/clock.h"

namespace whale::volume {
namespace {

constexpr int64_t kPauseNs = 50'000'000;

Client::WriteDone WithVersion(Store::PutDone done) {
  return [done = std::move(done)](absl::StatusOr<WriteResult> result) mutable {
    if (result.ok()) {
      done(result->version);
    } else {
      done(std::move(result).status());
    }
  };
}

}  // namespace

void SdkStore::Get(std::string_view key, GetDone done) {
  client_->GetAsync(
      key, {},
      [done = std::move(done)](absl::StatusOr<ReadResult> result) mutable {
        if (result.ok()) {
          done(Stored{.value = std::move(result->value),
                      .version = result->version});
        } else {
          done(std::move(result).status());
        }
      });
}

void SdkStore::Put(std::string_view key,
                   std::optional<uint64_t> expected_version,
                   std::string_view value, PutDone done) {
  if (expected_version) {
    client_->CompareAndPutAsync(key, *expected_version, value, {},
                                WithVersion(std::move(done)));
  } else {
    client_->PutAsync(key, value, {}, WithVersion(std::move(done)));
  }
}

void SdkStore::PutParts(std::string_view key,
                        std::optional<uint64_t> expected_version,
                        std::span<const std::string_view> parts, PutDone done) {
  if (expected_version) {
    client_->CompareAndPutPiecesAsync(key, *expected_version, parts, {},
                                      WithVersion(std::move(done)));
  } else {
    client_->PutPiecesAsync(key, parts, {}, WithVersion(std::move(done)));
  }
}

void SdkStore::List(std::string_view prefix, std::string_view cursor,
                    ListDone done) {
  client_->ListKeysAsync(
      {.prefix = std::string(prefix),
       .cursor = std::string(cursor),
       .with_reserved = true},
      [done = std::move(done)](absl::StatusOr<ListResult> result) mutable {
        if (!result.ok()) return done(std::move(result).status());
        Listing listing{.cursor = std::move(result->cursor)};
        for (ListedKey& listed : result->keys) {
          listing.keys.push_back({std::move(listed.key), listed.value_bytes});
        }
        done(std::move(listing));
      });
}

void SdkStore::Pause(Done done) {
  pauses_.push_back({clock_.NowNs() + kPauseNs, std::move(done)});
}

size_t SdkStore::Poll(absl::Duration wait) {
  wait = std::min(wait, UntilPauseEnds());
  if (client_->in_flight() == 0) absl::SleepFor(wait);
  return client_->Poll(wait) + EndPauses();
}

absl::Duration SdkStore::PrepareWait() {
  return std::min(client_->PrepareWait(), UntilPauseEnds());
}

size_t SdkStore::EndPauses() {
  size_t count = 0;
  while (UntilPauseEnds() == absl::ZeroDuration()) {
    Done done = std::move(pauses_.front().done);
    pauses_.pop_front();
    done();
    ++count;
  }
  return count;
}

absl::Duration SdkStore::UntilPauseEnds() {
  if (pauses_.empty()) return absl::InfiniteDuration();
  return absl::Nanoseconds(
      std::max<int64_t>(pauses_.front().until_ns - clock_.NowNs(), 0));
}

}  // namespace whale::volume
