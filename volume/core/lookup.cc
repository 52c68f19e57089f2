#include "volume/core/lookup.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace whale::volume {
namespace {

using FoundDone = absl::AnyInvocable<void(Found)>;

// They lie in all shards, so some outlast the shard of the head.
constexpr uint64_t kProbedSlots = 64;
// More writers than a volume has had since it was created.
constexpr uint64_t kGenerationsSkipped = uint64_t{1} << 32;

// `done` gets the highest generation in the first slots; 0 if all are absent.
void ProbeSlots(Access* access, absl::AnyInvocable<void(uint64_t)> done) {
  struct Probe {
    uint64_t waiting;
    uint64_t generation;
    absl::AnyInvocable<void(uint64_t)> done;
  };
  const uint64_t slots = std::min(kProbedSlots, access->layout().slots);
  const auto probe = std::make_shared<Probe>(Probe{slots, 0, std::move(done)});
  for (uint64_t slot = 0; slot < slots; ++slot) {
    access->Read(access->layout().SlotKey(slot), [probe](const Stored& stored) {
      probe->generation =
          std::max(probe->generation, GenerationOf(stored.value));
      if (--probe->waiting == 0) probe->done(probe->generation);
    });
  }
}

// `probed`: the result of ProbeSlots, if it ran before the head was read.
void ReadHead(Access* access, std::optional<uint64_t> probed, FoundDone done) {
  access->Read(access->layout().HeadKey(), [=, done = std::move(done)](
                                               const Stored& stored) mutable {
    Found found{.version = stored.version, .is_unreadable = stored.is_lost};
    const absl::StatusOr<Head> head = DecodeHead(stored.value);
    if (absl::IsUnimplemented(head.status())) {
      access->Fail(head.status());
      return;
    }
    if (head.ok()) {
      found.head = *head;
      if (head->contents &&
          access->store()->loss_mark() > head->contents->loss_mark) {
        found.loss =
            access->LossError("a shard has lost writes (see `whale status`)");
      }
    } else if (!probed) {
      // A head is written before the slots, so it is read again after them.
      ProbeSlots(access,
                 [access, done = std::move(done)](uint64_t generation) mutable {
                   ReadHead(access, generation, std::move(done));
                 });
      return;
    } else if (*probed != 0 || stored.exists() || stored.is_lost) {
      found.head.generation = *probed + kGenerationsSkipped;
      found.loss = access->LostHeadError();
    }
    done(std::move(found));
  });
}

}  // namespace

void LookUp(Access* access, FoundDone done) {
  ReadHead(access, std::nullopt, std::move(done));
}

absl::Status CheckExists(const Access& access, const Found& found) {
  if (!found.loss.ok() || found.head.contents) return found.loss;
  return absl::NotFoundError(absl::StrCat(
      "there is no volume ", access.layout().name,
      "; `whale volume list` names all, and `whale volume create` makes one"));
}

}  // namespace whale::volume
