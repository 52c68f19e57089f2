// Volume::Open, and the functions of an open volume.
#include "whale/volume.h"

#include <utility>

#include "common/status_macros.h"
#include "volume/writer.h"

namespace whale {

class Volume::Impl {
 public:
  std::unique_ptr<volume::Writer> writer;
};

absl::StatusOr<std::unique_ptr<Volume>> Volume::Open(
    const ClientOptions& client, const VolumeOptions& options) {
  auto impl = std::make_unique<Impl>();
  WHALE_ASSIGN_OR_RETURN(impl->writer, volume::Writer::Open(client, options));
  return std::unique_ptr<Volume>(new Volume(std::move(impl)));
}

Volume::Volume(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Volume::~Volume() = default;

absl::Status Volume::Write(uint64_t offset, std::string_view bytes) {
  return impl_->writer->Write(
      {.offset = offset, .bytes = bytes.size(), .data = bytes.data()});
}

absl::Status Volume::Register(const Memory& memory) {
  return impl_->writer->Register(memory);
}

absl::Status Volume::WriteInPlace(uint64_t offset, std::string_view bytes) {
  return impl_->writer->Write(
      {.offset = offset, .bytes = bytes.size(), .data = bytes.data()},
      /*in_place=*/true);
}

absl::Status Volume::Zero(uint64_t offset, uint64_t bytes) {
  return impl_->writer->Write({.offset = offset, .bytes = bytes});
}

absl::StatusOr<uint64_t> Volume::Commit() { return impl_->writer->Commit(); }
absl::Status Volume::Wait(uint64_t number) {
  return impl_->writer->Wait(number);
}

absl::Status Volume::Read(uint64_t offset, std::span<char> buffer) {
  return impl_->writer->Read(offset, buffer);
}

absl::StatusOr<std::vector<VolumeRange>> Volume::Map(uint64_t offset,
                                                     uint64_t bytes) {
  return impl_->writer->Map(offset, bytes);
}

absl::Status Volume::Fold() { return impl_->writer->Fold(); }
const VolumeInfo& Volume::info() const { return impl_->writer->info(); }
uint64_t Volume::acknowledged() const { return impl_->writer->acknowledged(); }
uint64_t Volume::transaction_bytes() const {
  return impl_->writer->transaction_bytes();
}
absl::Status Volume::status() const { return impl_->writer->status(); }
VolumeStats Volume::stats() const { return impl_->writer->stats(); }

}  // namespace whale
