// Writes the keys and volumes of a backup into a cluster that clients may use.
//
// Without --overwrite, it replaces nothing. A *conflict* is a key that exists
// with another value, or another volume under the same name. The backup's side
// of each conflict goes into a file (unrestored_file.h), and a note names that
// file at once.
//
// Thread-safety: none. Ownership: all arguments outlive it.
#ifndef WHALE_TOOLS_RESTORE_RESTORER_H_
#define WHALE_TOOLS_RESTORE_RESTORER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "tools/backup/files/folder.h"
#include "tools/load/loader.h"
#include "tools/restore/restore_lost.h"
#include "tools/restore/unrestored_file.h"
#include "whale/client.h"

namespace whale::tools {

struct RestoreReport {
  uint64_t existing = 0;   // keys that stay
  uint64_t differing = 0;  // the conflicts among them
  uint64_t expired = 0;
  std::vector<std::string> volumes;      // that were written
  std::vector<std::string> saved_files;  // empty if there was no conflict
};

class Restorer {
 public:
  // Restores the last backup of `folder`.
  Restorer(const RestoreFlags& flags, const BackupFolder& folder,
           Client* client, bool is_quiet);
  Restorer(const Restorer&) = delete;
  Restorer& operator=(const Restorer&) = delete;

  // Call each once. Errors: those of the client and of the files.
  absl::Status RestoreKeys();
  absl::Status RestoreVolumes(const ClientOptions& options);

  uint64_t written_keys() const { return loader_.records(); }
  double seconds() const { return loader_.seconds(); }
  const RestoreReport& report() const { return report_; }

 private:
  absl::Status WriteShards();
  absl::Status Write(const Entry& entry);
  absl::Status CompareExisting();
  absl::Status Compare(const Entry& entry,
                       const absl::StatusOr<ReadResult>& found);
  absl::Status SaveDiffering();

  const RestoreFlags& flags_;
  const BackupFolder& folder_;
  Client* const client_;
  Loader loader_;
  std::vector<Entry> to_compare_;  // their puts have found a key
  UnrestoredFile differing_;
  std::string first_differing_;
  RestoreReport report_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RESTORE_RESTORER_H_
