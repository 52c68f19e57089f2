// The functions of whale/whale.h for watches, on whale::Watch.
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/c/calls.h"
#include "client/c/client.h"
#include "client/c/failure.h"
#include "client/c/result.h"
#include "common/units.h"
#include "whale/watch.h"

struct whale_watch {
  whale_client* client;
  std::shared_ptr<whale::Watch> sdk;  // also of tasks that are queued
  std::string position = {};          // of the last whale_watch_position()
};

namespace whale::c {
namespace {

absl::StatusOr<std::unique_ptr<whale_watch>> NewWatch(whale_client* client,
                                                      const void* prefix,
                                                      size_t prefix_bytes,
                                                      uint32_t flags,
                                                      const char* position) {
  if ((flags & ~uint32_t{WHALE_WITH_RESERVED | WHALE_WITH_EXPIRY |
                         WHALE_KEYS_ONLY}) != 0) {
    return absl::InvalidArgumentError(
        "the flags for a watch are WHALE_WITH_RESERVED, WHALE_WITH_EXPIRY and "
        "WHALE_KEYS_ONLY");
  }
  if ((prefix == nullptr && prefix_bytes != 0) || prefix_bytes > kMaxKeyBytes) {
    return absl::InvalidArgumentError(
        "the prefix is NULL but has bytes, or is longer than a key");
  }
  const std::string_view bytes(static_cast<const char*>(prefix), prefix_bytes);
  const WatchOptions options{
      .prefix = std::string(bytes),
      .with_reserved = (flags & WHALE_WITH_RESERVED) != 0,
      .position = position == nullptr ? "" : position,
      .with_expiry = (flags & WHALE_WITH_EXPIRY) != 0,
      .keys_only = (flags & WHALE_KEYS_ONLY) != 0};
  return std::make_unique<whale_watch>(
      whale_watch{client, std::make_shared<Watch>(client->driven, options)});
}

whale_status OpenWatch(whale_client* client, const void* prefix,
                       size_t prefix_bytes, uint32_t flags,
                       const char* position, whale_watch** watch,
                       Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    auto made = NewWatch(client, prefix, prefix_bytes, flags, position);
    if (!made.ok()) return Explain(made.status(), why);
    Watch& sdk = *(*made)->sdk;
    const auto started = client->Await<absl::Status>(
        [&](Client*) { return sdk.Start(); },
        [&](Client*, auto done) { sdk.StartAsync(done); });
    if (!started.ok()) return Explain(started, why);
    *watch = made->release();
    return WHALE_OK;
  });
}

whale_status StartWatch(whale_client* client, const void* prefix,
                        size_t prefix_bytes, uint32_t flags,
                        whale_watch** watch, whale_done* done, void* context,
                        Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    auto made = NewWatch(client, prefix, prefix_bytes, flags, nullptr);
    if (!made.ok()) return Explain(made.status(), why);
    client->Start(
        [sdk = (*made)->sdk](Client::WaitDone finish) {
          sdk->StartAsync(std::move(finish));
        },
        std::make_unique<Result>(done, context));
    *watch = made->release();
    return WHALE_OK;
  });
}

whale_status StartWatchWait(whale_watch* watch, uint32_t wait_ms,
                            whale_done* done, void* context, Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    watch->client->Start(
        [sdk = watch->sdk, wait_ms](Client::WaitDone finish) {
          sdk->WaitAsync(absl::Milliseconds(wait_ms), std::move(finish));
        },
        std::make_unique<Result>(done, context));
    return WHALE_OK;
  });
}

whale_status NextOfWatch(whale_watch* watch, uint32_t wait_ms,
                         whale_changes** changes, Message* why) {
  if (HasInheritedClients()) return Forked(why);
  return Guarded(why, [&] {
    const absl::Duration wait = absl::Milliseconds(wait_ms);
    auto next = watch->client->Await<absl::StatusOr<WatchResult>>(
        [&](Client*) { return watch->sdk->Next(wait); },
        [&](Client*, auto done) { watch->sdk->NextAsync(wait, done); });
    if (!next.ok()) return Explain(next.status(), why);
    if (!next->stalled.ok()) return Explain(next->stalled, why);
    *changes =
        new Changes({.changes = std::move(next->changes), .next = 0, .end = 0});
    return WHALE_OK;
  });
}

whale_status PositionOfWatch(whale_watch* watch, size_t unhandled,
                             const char** position, Message* why) {
  return Guarded(why, [&] {
    watch->position = watch->sdk->position(unhandled);
    *position = watch->position.c_str();
    return WHALE_OK;
  });
}

void CloseWatch(whale_watch* watch) { delete watch; }

}  // namespace

constinit const WatchCalls kWatchCalls = {.open = OpenWatch,
                                          .start = StartWatch,
                                          .start_wait = StartWatchWait,
                                          .next = NextOfWatch,
                                          .close = CloseWatch,
                                          .position = PositionOfWatch};

}  // namespace whale::c
