#include "volume/export.h"

#include <string_view>

#include "common/check.h"
#include "common/status_macros.h"
#include "volume/core/exporter.h"
#include "volume/page_directory.h"
#include "volume/session.h"
#include "whale/volume.h"

namespace whale {
namespace {

class ExportTarget final : public volume::Exporter::Target {
 public:
  explicit ExportTarget(const VolumeExport* to) : to_(to) {}

  absl::Status Begin(const volume::Head& head) override {
    info_ = volume::InfoOf(to_->name, head);
    return to_->begin(info_);
  }
  absl::Status Write(const volume::Piece& piece) override {
    return piece.data == nullptr
               ? to_->zero(piece.offset, piece.bytes)
               : to_->write(piece.offset, {piece.data, piece.bytes});
  }

  const VolumeInfo& info() const { return info_; }

 private:
  const VolumeExport* const to_;
  VolumeInfo info_;
};

// `loss`: null if a loss is an error.
absl::StatusOr<VolumeInfo> RunExport(const ClientOptions& client,
                                     const VolumeExport& to,
                                     const volume::Exporter::Listed* listed,
                                     volume::ExportLoss* loss) {
  if (!to.begin || !to.write || !to.zero) {
    return absl::InvalidArgumentError(
        "an export needs the functions `begin`, `write` and `zero`");
  }
  WHALE_ASSIGN_OR_RETURN(const auto session,
                         volume::Session::Connect(client, to.name));
  ExportTarget target(&to);
  volume::Exporter exporter(&session->access(), &target, to.from_offset,
                            listed);
  if (loss != nullptr) exporter.AcceptLoss();
  bool is_done = false;
  exporter.Run([&is_done] { is_done = true; });
  absl::Status reported;
  WHALE_RETURN_IF_ERROR(session->RunUntil([&] {
    if (to.progress && !is_done && target.info().bytes != 0) {
      reported = to.progress(exporter.done_bytes(), target.info().bytes);
    }
    return is_done || !reported.ok();
  }));
  WHALE_RETURN_IF_ERROR(reported);
  VolumeInfo info = target.info();
  info.position = exporter.position();
  info.is_lost = exporter.loss() != volume::ExportLoss::kNone;
  if (loss != nullptr) *loss = exporter.loss();
  return info;
}

}  // namespace

absl::StatusOr<VolumeInfo> Volume::Export(const ClientOptions& client,
                                          const VolumeExport& to) {
  return volume::PageDirectory().Export(client, to);
}

absl::StatusOr<VolumeInfo> volume::PageDirectory::Export(
    const ClientOptions& client, const VolumeExport& to) const {
  const auto listed = volumes_.find(to.name);
  return RunExport(client, to,
                   listed == volumes_.end() ? nullptr : &listed->second,
                   /*loss=*/nullptr);
}

absl::StatusOr<VolumeInfo> volume::ExportAcceptingLoss(
    const ClientOptions& client, const VolumeExport& to, ExportLoss* loss) {
  WHALE_CHECK(loss != nullptr);
  return RunExport(client, to, /*listed=*/nullptr, loss);
}

}  // namespace whale
