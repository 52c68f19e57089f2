// Volumes: ranges of bytes that one writer changes by transactions, and that
// survive the writer's machine. Link with whale::volume.
//
//   auto volume = whale::Volume::Open(client_options,
//                                     {.name = "orders", .bytes = 1 << 30});
//   if (!volume.ok()) return volume.status();
//   (*volume)->Write(4096, "new bytes");  // part of the open transaction
//   auto number = (*volume)->Commit();    // does not wait
//   (*volume)->Wait(*number);             // OK: the transaction is durable
//   (*volume)->Read(4096, buffer);
//
// Atomicity and order: the next writer finds all of a transaction or nothing of
// it, and finds a transaction only with all earlier ones. It finds every
// transaction for which Wait has returned OK. Bytes that were never written are
// zeros.
//
// One writer: Open fences the previous writer, wherever that runs. After Open
// has returned, no further transaction of the old writer is acknowledged.
//
// Memory: committed transactions are kept in memory until a background thread
// has folded them into the volume's pages. Writers wait while 32 MiB are not
// folded, and a busy Volume keeps up to that much for reuse. Beyond these and
// the open transaction, a Volume needs about 8 bytes per page of 4 KiB that it
// has written, and the buffers of two clients.
//
// Thread-safety: all functions may be called from any threads at the same time,
// except the destructor. The threads share one open transaction, which Commit
// ends for all. So threads that need transactions of their own hold a mutex
// from their first Write to Commit, and call Wait without it. A call that waits
// does not block other threads' calls. A Volume has threads of its own, which
// block all signals. It does not survive fork().
//
// Ownership: each call but WriteInPlace copies its arguments before it returns.
//
// Errors of all calls, beside those of whale/client.h:
//
//   Final; each later call fails in the same way:
//     kAborted            another writer has opened, replaced or deleted the
//                         volume. Transactions that were not acknowledged may
//                         be part of the volume or not
//     kDataLoss           the operator has declared data lost that the volume
//                         needs. Restore the volume or delete it. (A Read of
//                         one lost page fails only that Read.)
//   The Volume keeps trying, so the call may be repeated:
//     kResourceExhausted  a pool is full
//     kUnavailable,
//     kDeadlineExceeded   the cluster does not reply
//   These come when the call has made no progress for ClientOptions::timeout.
//   A Write, Zero or Commit that fails has changed nothing.
#ifndef WHALE_VOLUME_H_
#define WHALE_VOLUME_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "whale/client.h"

namespace whale {

struct VolumeOptions {
  // 1 to 128 letters, digits, '.', '_' and '-'. Begins with a letter or digit.
  std::string name = {};
  // 0: the volume must exist. Otherwise the volume is created with this size if
  // it does not exist, and must have this size if it does.
  uint64_t bytes = 0;
  // Stands for a program that opens the volume more than once: the `owner` of
  // its first VolumeInfo. 0: a new owner.
  uint64_t owner = 0;
  // If set, Open fences only this owner or `owner` itself. Otherwise it fails
  // with kAborted. So a program that was replaced stays replaced.
  std::optional<uint64_t> replaces = {};
};

struct VolumeInfo {
  std::string name;
  uint64_t bytes = 0;
  // 32 hexadecimal digits, random. Tells the volume from all others, also from
  // an earlier one with the same name. A backup and its restore keep it.
  std::string id;
  // Grows each time that a writer opens the volume.
  uint64_t generation = 0;
  // List only: the volume replies kDataLoss. Size and id may be unknown.
  bool is_lost = false;
  // Of the last writer; see VolumeOptions. 0: there has been none.
  uint64_t owner = 0;
  // Open and Export only: grows with each transaction. If an Open has the next
  // generation and the same position, it finds what the Export has copied.
  uint64_t position = 0;
};

struct VolumeRange {
  uint64_t offset = 0;
  uint64_t bytes = 0;
  bool is_hole = false;  // it reads as zeros; else it may have data, or is lost
};

// Counted since Open.
struct VolumeStats {
  uint64_t committed_transactions = 0;
  uint64_t acknowledged_transactions = 0;
  uint64_t written_bytes = 0;  // given to Write
  uint64_t records = 0;        // puts that carry transactions
  uint64_t record_bytes = 0;
  uint64_t folds = 0;
  uint64_t folded_pages = 0;  // pages that folds have written
  uint64_t retries = 0;       // requests that failed and were repeated
  uint64_t stalls = 0;        // calls that had to wait for a fold
  // Now: records in memory, with those of the open transaction.
  uint64_t unfolded_bytes = 0;
};

// Gets the bytes that are done and all bytes. An error ends the call that
// reports, which then returns this error.
using VolumeProgress =
    std::function<absl::Status(uint64_t done_bytes, uint64_t total_bytes)>;

struct VolumeImport {
  std::string name = {};
  uint64_t bytes = 0;
  // Fills the buffer with the bytes from `offset` on. Offsets are multiples of
  // Volume::kPageBytes, and only grow. Without it, the volume has only zeros.
  std::function<absl::Status(uint64_t offset, std::span<char> buffer)> read =
      {};
  // If the volume exists: fence its writer and replace it, instead of failing.
  bool replace = false;
  std::string id = {};           // as in VolumeInfo; empty: a new one
  VolumeProgress progress = {};  // optional
  // Optional, for sparse sources: returns how far there are only zeros from
  // `offset` on, as an offset. Without it, `read` is asked for all bytes.
  std::function<uint64_t(uint64_t offset)> skip_zeros = {};
  // As in VolumeOptions, for a program that opens the volume next. 0: none.
  uint64_t owner = 0;
};

// The target of an export: something like a file, which has only zeros at
// first. Ranges come in any order, and may come again with newer bytes.
struct VolumeExport {
  std::string name = {};
  // Comes first. Comes again if the export has to start over: then the target
  // must have only zeros again.
  std::function<absl::Status(const VolumeInfo& info)> begin = {};
  std::function<absl::Status(uint64_t offset, std::string_view bytes)> write =
      {};
  std::function<absl::Status(uint64_t offset, uint64_t bytes)> zero = {};
  VolumeProgress progress = {};  // optional
  // Bytes before it are left out. A multiple of Volume::kPageBytes.
  uint64_t from_offset = 0;
};

class Volume {
 public:
  // The unit in which a volume is stored. Writes need no alignment, but whole
  // pages are the cheapest to fold.
  static constexpr uint64_t kPageBytes = 4096;
  static constexpr uint64_t kMaxBytes = uint64_t{1} << 40;
  // The limit of a transaction. Each Write counts as its bytes plus
  // kBytesPerWrite, each Zero as kBytesPerWrite.
  static constexpr uint64_t kMaxTransactionBytes = uint64_t{500} << 20;
  static constexpr uint64_t kBytesPerWrite = 16;

  // Creates a volume of zeros. Only pages that are written take space.
  //   kAlreadyExists       a volume has this name; its writer is not disturbed
  //   kInvalidArgument     the name or the size is outside its limits
  //   kFailedPrecondition  the cluster evicts keys, its disks may lag, or its
  //                        version is too old
  static absl::StatusOr<VolumeInfo> Create(const ClientOptions& client,
                                           std::string_view name,
                                           uint64_t bytes);
  // Becomes the volume's writer: fences the previous one, and completes its
  // committed transactions. Errors as Create, and:
  //   kNotFound            there is no such volume, and `options.bytes` is 0
  //   kFailedPrecondition  the volume has another size; nobody was fenced
  static absl::StatusOr<std::unique_ptr<Volume>> Open(
      const ClientOptions& client, const VolumeOptions& options);
  // Describes a volume without disturbing its writer. kNotFound if there is
  // none.
  static absl::StatusOr<VolumeInfo> Describe(const ClientOptions& client,
                                             std::string_view name);
  // All volumes, sorted by name.
  static absl::StatusOr<std::vector<VolumeInfo>> List(
      const ClientOptions& client);
  // Fences the writer, deletes the volume and frees its pages. Works in a full
  // pool and after data loss. kNotFound if there is no such volume, and no
  // unfinished import of that name.
  static absl::Status Delete(const ClientOptions& client, std::string_view name,
                             const VolumeProgress& progress = nullptr);
  // Creates a volume with contents. It appears complete or not at all, and a
  // volume that is replaced keeps its contents until then. Errors as Create.
  static absl::StatusOr<VolumeInfo> Import(const ClientOptions& client,
                                           const VolumeImport& from);
  // Copies the volume as it was after one transaction, with all that were
  // acknowledged before the call. The writer continues meanwhile.
  static absl::StatusOr<VolumeInfo> Export(const ClientOptions& client,
                                           const VolumeExport& to);

  // Drops the open transaction, and waits for nothing. Transactions that were
  // not acknowledged may be part of the volume or not.
  ~Volume();

  Volume(const Volume&) = delete;
  Volume& operator=(const Volume&) = delete;

  // Adds a write to the open transaction. A large transaction is sent while it
  // is written.
  //   kOutOfRange       the range ends after the volume
  //   kInvalidArgument  the transaction would exceed kMaxTransactionBytes
  absl::Status Write(uint64_t offset, std::string_view bytes);
  // Lets WriteInPlace use `memory`, which must stay mapped until the Volume is
  // destroyed. Errors: as Client::Register.
  absl::Status Register(const Memory& memory);
  // As Write, but the servers read `bytes` from where they are. So the bytes
  // must stay unchanged until the transaction is acknowledged, or the Volume is
  // destroyed; a Wait that fails is not enough. After that, the Volume fetches
  // them from the cluster, for reads and the fold. Less than a page is copied.
  // kInvalidArgument also if the bytes are not in registered memory.
  absl::Status WriteInPlace(uint64_t offset, std::string_view bytes);
  // As a Write of zeros, for a range of any length. Whole pages give their
  // space back, so this is also what a disk calls trim or discard. The cost
  // follows the pages that exist.
  absl::Status Zero(uint64_t offset, uint64_t bytes);
  // Ends the open transaction, starts to store it, and returns its number.
  // Numbers grow, but not by one. If nothing was written, returns the number of
  // the previous transaction. The transaction is stored also if nobody waits.
  absl::StatusOr<uint64_t> Commit();
  // Waits until the transaction and all earlier ones are durable. After an
  // error, their outcome is unknown. kInvalidArgument if the number is greater
  // than all that Commit has returned.
  absl::Status Wait(uint64_t number);
  // Fills the buffer from `offset` on. Sees every earlier Write and Zero, also
  // of the open transaction. kOutOfRange as in Write.
  absl::Status Read(uint64_t offset, std::span<char> buffer);
  // Tells data from holes, as Read would find them. Returns adjacent ranges
  // from `offset` on; if there are very many, only the first. The first call
  // lists the volume's keys. From then on, Read asks the cluster for no holes.
  absl::StatusOr<std::vector<VolumeRange>> Map(uint64_t offset, uint64_t bytes);
  // Waits until all committed transactions are folded. Durability does not need
  // this; it makes the next Open quick.
  absl::Status Fold();

  // These never wait for the cluster.
  const VolumeInfo& info() const;
  uint64_t size() const { return info().bytes; }
  // Wait returns OK at once for numbers up to this one.
  uint64_t acknowledged() const;
  // How much of kMaxTransactionBytes the open transaction has used.
  uint64_t transaction_bytes() const;
  // OK, or the final error. A writer learns that it was fenced only when it
  // commits, folds or reads.
  absl::Status status() const;
  VolumeStats stats() const;

 private:
  class Impl;
  explicit Volume(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace whale

#endif  // WHALE_VOLUME_H_
