// SimulateVolume: the core of volumes on a simulated cluster.
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "bench/mirror/simulated.h"
#include "bench/mirror/simulated_host.h"
#include "bench/mirror/volume_mirroring.h"
#include "common/status_macros.h"
#include "sim/cluster.h"
#include "sim/volumes/late_store.h"
#include "volume/core/access.h"
#include "volume/core/folder.h"
#include "volume/core/journal.h"
#include "volume/core/reader.h"
#include "volume/core/takeover.h"

namespace whale::bench::mirror {
namespace {

// The calls of whale::Volume. Those that wait run the world.
class SimulatedVolume {
 public:
  explicit SimulatedVolume(sim::Cluster* cluster)
      : world_(&cluster->world()),
        store_(cluster, {}, /*seed=*/1, /*is_copy=*/false) {}

  absl::Status Create(uint64_t bytes) {
    volume::Takeover takeover(&access_, &folder_,
                              {.writer = 1, .admit = [](const volume::Found&) {
                                 return absl::OkStatus();
                               }});
    int steps = 0;
    takeover.Run([&steps] { ++steps; });
    WHALE_RETURN_IF_ERROR(RunUntil([&steps] { return steps == 1; }));
    folder_.Publish({.born = access_.generation(),
                     .bytes = bytes,
                     .loss_mark = access_.loss_mark()},
                    [&steps] { ++steps; });
    WHALE_RETURN_IF_ERROR(RunUntil([&steps] { return steps == 2; }));
    journal_ = std::make_unique<volume::Journal>(&access_, folder_.head(),
                                                 takeover.slot_versions());
    return absl::OkStatus();
  }

  absl::Status Write(uint64_t offset, std::string_view bytes) {
    WHALE_RETURN_IF_ERROR(RunUntil([this] { return !journal_->is_full(); }));
    journal_->Write({offset, bytes.size(), bytes.data()}, [] {});
    return absl::OkStatus();
  }
  absl::StatusOr<uint64_t> Commit() { return journal_->Commit(); }
  absl::Status Wait(uint64_t number) {
    return RunUntil([&] { return journal_->IsAcknowledged(number); });
  }
  absl::Status Read(uint64_t offset, std::span<char> buffer) {
    const auto reader = volume::Reader::Start(
        &access_, journal_.get(), access_.generation(), offset, buffer);
    const absl::Status status =
        RunUntil([&reader] { return reader->result().has_value(); });
    return reader->result().value_or(status);
  }

 private:
  absl::Status RunUntil(absl::FunctionRef<bool()> is_done) {
    const int64_t deadline_ns = world_->now_ns() + 60 * sim::kSecond;
    while (!is_done() && access_.status().ok()) {
      FoldIfDue();
      if (!world_->RunOne(deadline_ns)) {
        return absl::DeadlineExceededError("the simulated cluster is stalled");
      }
    }
    return access_.status();
  }

  void FoldIfDue() {
    if (journal_ == nullptr || is_folding_ || !journal_->should_fold()) return;
    is_folding_ = true;
    folder_.Fold(journal_->SlotsToFold(),
                 [this](const std::vector<volume::Slot>& slots) {
                   journal_->OnFolded(slots);
                   is_folding_ = false;
                 });
  }

  sim::World* const world_;
  sim::LateStore store_;
  volume::Access access_{&store_, {.name = "mirror"}};
  volume::Folder folder_{&access_};
  std::unique_ptr<volume::Journal> journal_;
  bool is_folding_ = false;
};

}  // namespace

absl::StatusOr<Cost> SimulateVolume(Shape shape, uint64_t transactions) {
  sim::World world(/*seed=*/1);
  sim::Cluster cluster(&world, {.shards = 1,
                                .segment_bytes = 1 << 20,
                                .segment_slots = 48,
                                .survives = pmem::Survives::kPower,
                                .network = kQuietNetwork,
                                .by_value_max_bytes = 4096});
  cluster.coordinator().Start();
  for (size_t i = 0; i < cluster.server_count(); ++i) cluster.StartServer(i);
  SimulatedVolume volume(&cluster);
  WHALE_RETURN_IF_ERROR(volume.Create(kRingBytes));
  VolumeMirroring<SimulatedVolume> mirroring(&volume);
  SimulatedHost host(&world);
  return host.transactions().Measure(shape, transactions, &mirroring);
}

}  // namespace whale::bench::mirror
