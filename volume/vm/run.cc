#include "volume/vm/run.h"

#include <utility>

#include "common/status_macros.h"
#include "volume/vm/guest.h"
#include "volume/vm/guest_volume.h"
#include "volume/vm/trial.h"

namespace whale::vm {
namespace {

absl::StatusOr<Ending> OpenAndRun(const RunOptions& options,
                                  Observer* observer) {
  WHALE_ASSIGN_OR_RETURN(const FoundGuest found, FindGuest(options, observer));
  if (options.tries_first && found.has_volume) {
    WHALE_RETURN_IF_ERROR(TryGuest(options, found, observer));
  }
  if (!found.has_guest) {
    WHALE_RETURN_IF_ERROR(CreateGuest(options, found, observer));
  } else if (!options.disk_image.empty()) {
    observer->OnWarning(
        "--disk has no effect, because the guest has its disk in the volume");
  }
  WHALE_ASSIGN_OR_RETURN(const auto memory, MemoryFor(options));
  WHALE_ASSIGN_OR_RETURN(
      auto opened,
      Volume::Open(options.client, {.name = options.volume,
                                    .owner = options.owner,
                                    .replaces = options.replaces}));
  GuestVolume volume(std::move(opened), observer);
  WHALE_ASSIGN_OR_RETURN(Image image, Image::Open(&volume));
  if (image.header().memory_bytes != memory->bytes()) {
    return absl::AbortedError("the volume was replaced meanwhile; try again");
  }
  if (options.boots && image.header().is_on()) {
    WHALE_RETURN_IF_ERROR(image.Commit({}).status());  // as a loss of power
  }
  Guest guest(options, observer, memory.get(), &volume, std::move(image));
  WHALE_RETURN_IF_ERROR(guest.Load());
  return guest.Run();
}

}  // namespace

absl::Status CheckGuest(const RunOptions& options, Observer* observer) {
  WHALE_ASSIGN_OR_RETURN(const FoundGuest found, FindGuest(options, observer));
  return options.tries_first ? TryGuest(options, found, observer)
                             : absl::OkStatus();
}

absl::StatusOr<Ending> RunGuest(const RunOptions& options, Observer* observer) {
  absl::StatusOr<Ending> ending = OpenAndRun(options, observer);
  if (absl::IsCancelled(ending.status())) return Ending::kStopped;
  return ending;
}

}  // namespace whale::vm
