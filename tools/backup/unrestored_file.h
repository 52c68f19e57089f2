// The file with those records of one backup that a refill could not put back,
// because clients have created their keys anew. `whale load` reads it.
//
// Durability: it appears complete and synced, under a name of its own, and
// outside of all series. Nothing in Whale removes it. Thread-safety: none.
#ifndef WHALE_TOOLS_BACKUP_UNRESTORED_FILE_H_
#define WHALE_TOOLS_BACKUP_UNRESTORED_FILE_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/replacement_file.h"
#include "tools/backup/entry_file.h"

namespace whale::tools {

class UnrestoredFile {
 public:
  // `directory`: of backups, or of one series. Creates nothing yet.
  explicit UnrestoredFile(const std::string& directory);

  // A failure shows only in Commit, since it must not stop the refill.
  void Add(const Entry& entry);
  // Returns the path, which is empty if nothing was added. Call it once.
  // Errors: as ReplacementFile.
  absl::StatusOr<std::string> Commit();

 private:
  absl::Status Write(const Entry& entry);

  const std::string path_;
  std::optional<ReplacementFile> file_;
  absl::Status status_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BACKUP_UNRESTORED_FILE_H_
