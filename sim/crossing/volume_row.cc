// The row of volumes: an import, then one writer, and one export after the
// other. After a rollback, all begins again with another volume.
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/crossing/row.h"
#include "sim/volumes/processes.h"

namespace whale::sim::crossing {
namespace {

constexpr int64_t kLookNs = 20 * kMillisecond;

bool IsOver(const VolumeProcess& process) {
  return process.has_succeeded() || !process.status().ok();
}

class VolumeRow final : public Row {
 public:
  explicit VolumeRow(Stage* stage) : Row(stage, "volume", kSecond) {
    NewVolume();
  }

  bool is_ready() const override { return successes() >= 2; }
  void OnRollback() override {
    Finish({});
    NewVolume();
  }
  void Finish(const FinalState&) override {
    if (const std::string problem = history_.Check(); !problem.empty()) {
      Wrong(problem);
    }
  }

 private:
  void NewVolume() {
    writer_ = nullptr;
    copy_ = nullptr;
    history_ = {};
    is_imported_ = false;
    began_ns_ = stage().now_ns();
    volume_ = {.cluster = &stage().cluster(),
               .history = &history_,
               .layout = {.name = absl::StrCat("v", began_ns_),
                          .slots = 16,
                          .page_bytes = 64,
                          .record_bytes = 96,
                          .short_slot_bytes = 96,
                          .unfolded_bytes = 2000,
                          .transaction_bytes = 512},
               .volume_bytes = 700,
               .think_ns = 150 * kMillisecond};
  }

  void Step() override {
    if (copy_ == nullptr) {
      copy_ = is_imported_ ? StartVolumeExport(volume_)
                           : StartVolumeImport(volume_);
    }
    if (writer_ != nullptr && !writer_->status().ok()) {
      stage().judge().OnError("volume writer", writer_->status(), began_ns_);
      writer_ = nullptr;
    }
    if (!IsOver(*copy_)) {
      stage().world().After(kLookNs, [this] { Step(); });
      return;
    }
    const absl::Status status = std::exchange(copy_, nullptr)->status();
    if (status.ok() && !std::exchange(is_imported_, true)) {
      writer_ = StartVolumeWriter(volume_);
    }
    EndStep(status, absl::IsUnavailable(status) ? span().begin_ns : began_ns_);
  }

  VolumeHistory history_;
  VolumeStage volume_;
  int64_t began_ns_ = 0;
  bool is_imported_ = false;
  std::unique_ptr<VolumeProcess> writer_;
  std::unique_ptr<VolumeProcess> copy_;  // the import, or an export
};

}  // namespace

std::unique_ptr<Row> MakeVolumeRow(Stage* stage) {
  return std::make_unique<VolumeRow>(stage);
}

}  // namespace whale::sim::crossing
