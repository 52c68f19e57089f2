// A volume as a disk with a write cache.
//
// Durability: a flush covers all writes that have returned, whichever thread
// made them. Without a flush, the next writer finds the writes in their order
// up to some point, each complete or not at all. Only in a full pool do zeros
// overtake writes that no flush has covered.
//
// Failure: calls stall while the cluster is unreachable. They fail with
// kResourceExhausted while a pool is full, and with the volume's final errors.
//
// Thread-safety: any threads.
#ifndef WHALE_VOLUME_NBD_DISK_H_
#define WHALE_VOLUME_NBD_DISK_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "volume/handover/retrier.h"
#include "volume/nbd/fair_mutex.h"
#include "volume/writer.h"

namespace whale::volume::nbd {

class Disk {
 public:
  // `client`: with which the writer was opened.
  Disk(std::unique_ptr<Writer> writer, ClientOptions client);

  uint64_t size() const { return info_.bytes; }
  absl::Status Read(uint64_t offset, std::span<char> buffer);
  // As Volume::Map.
  absl::StatusOr<std::vector<VolumeRange>> Map(uint64_t offset, uint64_t bytes);
  // Data or zeros. Just before it takes effect, it asks `is_wanted`, and else
  // fails with kCancelled.
  absl::Status Write(const Piece& piece, absl::FunctionRef<bool()> is_wanted);
  absl::Status Flush();
  // Call it several times a second. Starts to store the cached writes, and lets
  // zeros pass writes for which a full pool has no space.
  void Tend();
  // Refuses further writes with kCancelled, and flushes the earlier ones. Waits
  // for an unreachable cluster only until the timeout.
  absl::Status Stop();

 private:
  std::shared_ptr<Writer> writer();
  // Repeats `call` also if this disk has replaced the writer meanwhile.
  absl::Status Use(absl::FunctionRef<absl::Status(Writer&)> call);
  void LetZerosPass();

  const ClientOptions client_;
  const VolumeInfo info_;
  Retrier retrier_;
  // Fair, so that a write which a client has given up cannot pass later ones.
  FairMutex change_mutex_;
  bool is_stopped_ = false;  // guarded by change_mutex_
  std::mutex writer_mutex_;
  std::shared_ptr<Writer> writer_;  // changes only under both mutexes
};

}  // namespace whale::volume::nbd

#endif  // WHALE_VOLUME_NBD_DISK_H_
