// Files that a process reads again each second, so that a change needs no
// restart: the common part of tokens and certificates.
//
// At first the callers read, since a client library starts no thread for this.
// In a daemon they are threads that serve, and a file on a network may hang. So
// a daemon calls FollowInBackground. Pipes and devices are read only once.
//
// Thread-safety: all functions from any thread. Ownership: by a shared_ptr.
#ifndef WHALE_CONTROL_RPC_FOLLOWED_FILES_H_
#define WHALE_CONTROL_RPC_FOLLOWED_FILES_H_

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace whale::control {

class FollowedFiles : public std::enable_shared_from_this<FollowedFiles> {
 public:
  virtual ~FollowedFiles() = default;

  // From now on only a thread of this object reads. Nobody ever waits for that
  // thread, so a hung read does not delay the exit either.
  void FollowInBackground();
  // Why the files were not used when they were last read, or that a read hangs;
  // otherwise OK.
  virtual absl::Status problem() const;

 protected:
  explicit FollowedFiles(std::vector<std::string> paths)
      : paths_(std::move(paths)) {}

  // For the functions that open. Returns OK at once if the files are followed
  // in the background.
  absl::Status ReadNow(absl::Time now);
  // Reads at most once a second, and never waits for another caller's reading.
  void ReadIfDue(absl::Time now);

 private:
  // Takes the files' contents if they are valid. One call at a time.
  virtual absl::Status Read(absl::Time now) = 0;
  // REQUIRES: `reading_` is held.
  void Reread(absl::Time now);

  const std::vector<std::string> paths_;
  std::atomic<bool> is_in_background_ = false;

  std::mutex reading_;
  absl::Time read_at_ = absl::InfinitePast();  // guarded by reading_

  mutable std::mutex problem_mutex_;
  // Both guarded by problem_mutex_.
  absl::Status problem_;
  std::optional<std::chrono::steady_clock::time_point> reading_since_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_FOLLOWED_FILES_H_
