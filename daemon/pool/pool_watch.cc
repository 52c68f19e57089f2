#include "daemon/pool/pool_watch.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/restart_advice.h"
#include "daemon/base/logging.h"
#include "pmem/lost_file.h"

namespace whale::daemon {

PoolWatch::PoolWatch(const pmem::PoolFile* file,
                     std::function<void()> on_deleted)
    : file_(file),
      on_deleted_(std::move(on_deleted)),
      has_memory_(!file->memory_path().empty()),
      thread_(absl::Seconds(1), [this] { Look(); }) {}

void PoolWatch::Look() {
  using Kind = pmem::FilePlace::Kind;
  if (is_deleted_) return;
  const pmem::FilePlace place =
      pmem::LocateFile(file_->image_fd(), file_->path());
  if (place.kind == Kind::kDeleted) {
    Log(LogLevel::kError,
        "the pool file was deleted or replaced, so writes are no longer "
        "durable; the server stops",
        {{"path", file_->path()}});
    is_deleted_ = true;
    on_deleted_();
    return;
  }
  if (place.kind == Kind::kMoved && last_kind_ != Kind::kMoved) {
    Log(LogLevel::kWarning,
        "the pool file is no longer at its path, so the next start will not "
        "find it; move it back, or give its new directory as --dir",
        {{"path", file_->path()}, {"now", place.new_path}});
  }
  last_kind_ = place.kind;
  if (has_memory_ && pmem::LocateFile(file_->fd(), file_->memory_path()).kind !=
                         Kind::kUnchanged) {
    has_memory_ = false;
    Log(LogLevel::kWarning,
        "the pool's memory was removed from /dev/shm, so a crash of this "
        "process now acts like a power loss; restart the server, and run it "
        "as a system user (logind's RemoveIPC)" WHALE_RESTART_CONDITION,
        {{"path", file_->memory_path()}});
  }
}

absl::Status PoolWatch::RescueIfDeleted() const {
  if (!is_deleted_) return absl::OkStatus();
  const std::string& path = file_->path();
  const auto copy = pmem::RescueFile(file_->image_fd(), path);
  if (!copy.ok()) {
    return absl::DataLossError(absl::StrCat(
        path,
        " was deleted while the server ran, and cannot be written again (",
        copy.status().message(),
        "); start the server again, and the other replicas refill it"));
  }
  if (*copy != path) {
    return absl::FailedPreconditionError(absl::StrCat(
        path,
        " was replaced while the server ran. The pool in use is saved as ",
        *copy,
        "; move that back, and start the server again. If the other file is "
        "the right one, `whale dump --pool` reads the saved one"));
  }
  return absl::FailedPreconditionError(absl::StrCat(
      path,
      " was deleted while the server ran. It is written again, and nothing is "
      "lost; start the server again. To wipe a pool, stop its server first"));
}

}  // namespace whale::daemon
