// Writer::Open.
#include <sys/eventfd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "volume/old_pages.h"
#include "volume/writer.h"

namespace whale::volume {
namespace {

absl::Status AdmitOpen(const Access& access, const Found& found,
                       const VolumeOptions& options) {
  const absl::Status exists = CheckExists(access, found);
  const uint64_t owner = OwnerOf(found.head);
  if (exists.ok() && options.replaces && owner != *options.replaces &&
      (owner != options.owner || owner == kNoOwner)) {
    return access.FencedError();
  }
  if (options.bytes == 0 || absl::IsDataLoss(exists)) return exists;
  const uint64_t bytes = found.head.contents.value_or(Contents()).bytes;
  if (!exists.ok() || bytes == options.bytes) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "volume ", options.name, " has ", bytes, " bytes, not ", options.bytes,
      "; ask for its size or for none, or choose another name"));
}

absl::Status CheckOpenOptions(const VolumeOptions& options) {
  if (options.owner >> kOwnerBits != 0) {
    return absl::InvalidArgumentError(
        "this is no owner of a volume; give that of a VolumeInfo, or 0");
  }
  return options.bytes == 0 ? absl::OkStatus() : CheckSize(options.bytes);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Writer>> Writer::Open(
    const ClientOptions& client, const VolumeOptions& options) {
  WHALE_RETURN_IF_ERROR(CheckOpenOptions(options));
  WHALE_ASSIGN_OR_RETURN(auto session, Session::Connect(client, options.name));
  WHALE_RETURN_IF_ERROR(session->CheckCluster());
  // What can fail here does so before the old writer is fenced.
  WHALE_ASSIGN_OR_RETURN(auto for_commits, Client::Connect(client));
  FileDescriptor wake(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!wake.valid()) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "cannot open an eventfd: ", std::strerror(errno), "; raise ulimit -n"));
  }
  const auto admit = [access = &session->access(),
                      options](const Found& found) {
    return AdmitOpen(*access, found, options);
  };
  WHALE_RETURN_IF_ERROR(session->TakeOver(
      {.admit = admit, .may_leave_records = true}, options.owner));
  if (!session->folder().head().contents) {
    if (!session->takeover().found().is_new()) {
      WHALE_RETURN_IF_ERROR(DeleteOldPages(session.get()));
    }
    WHALE_RETURN_IF_ERROR(session->Publish(options.bytes, std::nullopt));
  }
  auto writer =
      std::make_unique<Writer>(std::move(session), std::move(for_commits),
                               std::move(wake), client.timeout);
  WHALE_RETURN_IF_ERROR(writer->StartThreads());
  return writer;
}

}  // namespace whale::volume
