// The module's functions for volumes (calls.h).
#include <unistd.h>

#include <memory>

#include "client/c/calls.h"
#include "client/c/client.h"
#include "client/c/failure.h"
#include "client/c/options.h"
#include "common/status_macros.h"
#include "volume/patience.h"
#include "whale/volume.h"

struct whale_volume {
  const whale::c::OpenClient open;
  std::unique_ptr<whale::Volume> sdk;
  whale_volume_info info = {};
  bool is_interruptible = false;
};

namespace whale::c {
namespace {

// See Options::is_interruptible.
constexpr absl::Duration kMaxInterruptibleWait = absl::Milliseconds(250);

// `function` returns an absl::Status. `open`: the volume, if it is open.
template <typename Function>
whale_status Call(Message* why, const whale_volume* open, Function function) {
  if (HasInheritedClients()) return Forked(why);
  static thread_local const bool is_main = gettid() == getpid();
  volume::max_wait_of_thread =
      open != nullptr && open->is_interruptible && is_main
          ? kMaxInterruptibleWait
          : absl::InfiniteDuration();
  return Guarded(why, [&] {
    const absl::Status status = function();
    if (status.ok()) return WHALE_OK;
    const whale_status code = Explain(status, why);
    why->outcome = WHALE_OUTCOME_UNKNOWN;  // a transaction may be half sent
    return code;
  });
}

// It points into `info`.
whale_volume_info ViewOf(const VolumeInfo& info) {
  return {.name = info.name.c_str(),
          .id = info.id.c_str(),
          .bytes = info.bytes,
          .generation = info.generation,
          .is_lost = info.is_lost ? 1 : 0};
}

whale_status Create(const char* const* options, const char* name,
                    uint64_t bytes, Message* why) {
  return Call(why, nullptr, [&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(const ClientOptions client, ParseOptions(options));
    return Volume::Create(client, name, bytes).status();
  });
}

whale_status Open(const char* const* options, const char* name, uint64_t bytes,
                  whale_volume** volume, Message* why) {
  return Call(why, nullptr, [&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(const Options client, ParseOptions(options));
    auto made = std::make_unique<whale_volume>();
    made->is_interruptible = client.is_interruptible;
    WHALE_ASSIGN_OR_RETURN(
        made->sdk, Volume::Open(client, {.name = name, .bytes = bytes}));
    made->info = ViewOf(made->sdk->info());
    *volume = made.release();
    return absl::OkStatus();
  });
}

whale_status Remove(const char* const* options, const char* name,
                    Message* why) {
  return Call(why, nullptr, [&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(const ClientOptions client, ParseOptions(options));
    return Volume::Delete(client, name);
  });
}

whale_status List(const char* const* options, whale_volume_visit* visit,
                  void* context, Message* why) {
  return Call(why, nullptr, [&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(const ClientOptions client, ParseOptions(options));
    WHALE_ASSIGN_OR_RETURN(const auto volumes, Volume::List(client));
    for (const VolumeInfo& volume : volumes) {
      const whale_volume_info info = ViewOf(volume);
      visit(context, &info);
    }
    return absl::OkStatus();
  });
}

void Close(whale_volume* volume) {
  if (!HasInheritedClients()) delete volume;
}

const whale_volume_info* Describe(const whale_volume* volume) {
  return &volume->info;
}

whale_status Write(whale_volume* volume, uint64_t offset, const void* data,
                   uint64_t bytes, Message* why) {
  return Call(why, volume, [&] {
    return data == nullptr
               ? volume->sdk->Zero(offset, bytes)
               : volume->sdk->Write(offset,
                                    {static_cast<const char*>(data), bytes});
  });
}

whale_status Commit(whale_volume* volume, uint64_t* number, Message* why) {
  return Call(why, volume, [&]() -> absl::Status {
    WHALE_ASSIGN_OR_RETURN(*number, volume->sdk->Commit());
    return absl::OkStatus();
  });
}

whale_status Wait(whale_volume* volume, uint64_t number, Message* why) {
  return Call(why, volume, [&] { return volume->sdk->Wait(number); });
}

whale_status Read(whale_volume* volume, uint64_t offset, void* buffer,
                  size_t bytes, Message* why) {
  return Call(why, volume, [&] {
    return volume->sdk->Read(offset, {static_cast<char*>(buffer), bytes});
  });
}

}  // namespace

const VolumeCalls kVolumeCalls = {.create = Create,
                                  .open = Open,
                                  .remove = Remove,
                                  .list = List,
                                  .close = Close,
                                  .describe = Describe,
                                  .write = Write,
                                  .commit = Commit,
                                  .wait = Wait,
                                  .read = Read};

}  // namespace whale::c
