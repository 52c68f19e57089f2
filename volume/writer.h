// An open volume: the journal on one client, which the program's threads share,
// and the folder on another client and thread.
//
// Thread-safety: as whale::Volume, whose functions these are. The poller's lock
// guards all members but `session_`, which belongs to the fold's thread.
#ifndef WHALE_VOLUME_WRITER_H_
#define WHALE_VOLUME_WRITER_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "common/file_descriptor.h"
#include "volume/core/access.h"
#include "volume/core/journal.h"
#include "volume/poller.h"
#include "volume/sdk_store.h"
#include "volume/session.h"
#include "whale/volume.h"

namespace whale::volume {

class Writer {
 public:
  static absl::StatusOr<std::unique_ptr<Writer>> Open(
      const ClientOptions& client, const VolumeOptions& options);
  // Only for Open. `session` has taken over a volume. `wake`: an eventfd.
  Writer(std::unique_ptr<Session> session, std::unique_ptr<Client> client,
         FileDescriptor wake, absl::Duration timeout);
  ~Writer();

  absl::Status Register(const Memory& memory);
  absl::Status Write(const Piece& piece, bool in_place = false);
  absl::StatusOr<uint64_t> Commit();
  absl::Status Wait(uint64_t number);
  absl::Status Read(uint64_t offset, std::span<char> buffer);
  absl::StatusOr<std::vector<VolumeRange>> Map(uint64_t offset, uint64_t bytes);
  absl::Status Fold();

  // As in Journal.
  bool has_blocked_zeros();
  // Commits what `earlier` has not acknowledged, and does not wait: first each
  // range of zeros by itself, then the data. REQUIRES: this writer has fenced
  // that one, which gets no more writes and has none in place.
  void RepeatZerosFirst(Writer* earlier);

  const VolumeInfo& info() const { return info_; }
  uint64_t acknowledged();
  uint64_t transaction_bytes();
  absl::Status status();
  VolumeStats stats();

 private:
  using Lock = Poller::Lock;
  // What the fold's thread has last told.
  struct FoldState {
    uint64_t completed = 0;
    uint64_t retries = 0;
    uint64_t written_pages = 0;
    absl::Status obstacle;
  };

  bool IsRegistered(const Piece& piece) const;
  // Gives up when `progress` stays the same for too long.
  absl::Status Await(Lock& lock, absl::FunctionRef<bool()> is_done,
                     absl::FunctionRef<uint64_t()> progress);
  // For what needs records to be stored or folded.
  absl::Status AwaitJournal(Lock& lock, absl::FunctionRef<bool()> is_done);
  bool is_fold_due() const;
  void NudgeFolder();
  // Errors: those of StartQuietThread.
  absl::Status StartThreads();
  void RunFolds();
  // Without the lock. Returns nullopt if the fold will never end.
  std::optional<std::vector<Slot>> RunFold(std::vector<Slot> slots);
  void TellFoldState();

  const std::unique_ptr<Session> session_;
  VolumeInfo info_;  // const
  const uint64_t born_;
  const absl::Duration timeout_;
  SdkStore store_;
  Access access_;
  Journal journal_;
  std::vector<Memory> registered_;
  uint64_t stalls_ = 0;

  uint64_t fold_goal_ = 0;  // number that somebody wants to be folded
  bool is_folder_waiting_ = false;
  FoldState fold_;
  std::condition_variable fold_due_;
  std::atomic<bool> is_closing_ = false;

  // Last, because their threads use the rest.
  Poller poller_;
  std::jthread fold_thread_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_WRITER_H_
