// A cluster of two shards in memory, with a calendar of its own, for tests of
// directories of backups.
#ifndef WHALE_TOOLS_BACKUP_TEST_SOURCE_H_
#define WHALE_TOOLS_BACKUP_TEST_SOURCE_H_

#include <array>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_format.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "tools/backup/earlier_state.h"
#include "tools/backup/job.h"
#include "tools/backup/shard_state.h"
#include "tools/backup/skipping.h"

namespace whale::tools {

inline constexpr uint32_t kTestShards = 2;
using TestData = std::array<std::map<std::string, std::string>, kTestShards>;

// In memory, where syncs cost nothing.
class TestDirectory {
 public:
  TestDirectory() { WHALE_CHECK(mkdtemp(path_.data()) != nullptr); }
  ~TestDirectory() { std::filesystem::remove_all(path_); }
  TestDirectory(const TestDirectory&) = delete;
  TestDirectory& operator=(const TestDirectory&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_ = "/dev/shm/whale-backups-XXXXXX";
};

class TestSource final : public BackupSource {
 public:
  TestSource() { Replace(); }

  void Put(uint32_t shard, const std::string& key, const std::string& value) {
    shards_[shard].keys[key] = {
        .version = shards_[shard].lsn++, .key = key, .value = value};
  }
  void Delete(uint32_t shard, const std::string& key) {
    shards_[shard].keys.erase(key);
  }
  // Shard 0 has the receipt.
  void DeclareLost(uint32_t shard) {
    shards_[shard].keys.clear();
    if (shard == 0) facts.receipt.reset();
    facts.marks.severe = ++facts.marks.all;
    stopped_shard.reset();
  }
  // A new, empty cluster takes its place.
  void Replace() {
    shards_ = {};
    stopped_shard.reset();
    facts = {.cluster = absl::StrFormat("%012x%020d", ++clusters_, 0),
             .first_shards = kTestShards,
             .segment_bytes = uint64_t{8} << 20};
  }
  // Without `finishes`, only shard 0 is written.
  void Restore(const Manifest& source, const TestData& data, bool finishes) {
    facts.receipt = BeginReceipt(source, facts, absl::ToUnixMicros(now));
    for (uint32_t shard = 0; shard < (finishes ? kTestShards : 1); ++shard) {
      for (const auto& [key, value] : data[shard]) Put(shard, key, value);
    }
    facts.receipt->is_finished = finishes;
  }
  TestData Data() const {
    TestData data;
    for (uint32_t shard = 0; shard < kTestShards; ++shard) {
      for (const auto& [key, entry] : shards_[shard].keys) {
        data[shard][key] = entry.value;
      }
    }
    return data;
  }

  absl::StatusOr<ClusterFacts> Look() override {
    ClusterFacts seen = facts;
    seen.can_read_all_shards = !stopped_shard;
    if (stopped_shard == 0U) seen.receipt.reset();
    return seen;
  }
  absl::StatusOr<Manifest> Copy(const CopyBase& base,
                                const NewBackup& backup) override {
    if (during_copy) {
      WHALE_RETURN_IF_ERROR(std::exchange(during_copy, nullptr)(backup));
    }
    Manifest manifest{.cluster = facts.cluster};
    for (uint32_t shard = 0; shard < kTestShards; ++shard) {
      EarlierState earlier;
      if (base.earlier) {
        WHALE_ASSIGN_OR_RETURN(earlier,
                               EarlierState::Read(*base.earlier, shard));
      }
      WHALE_ASSIGN_OR_RETURN(
          manifest.shards.emplace_back(),
          stopped_shard == shard
              ? SkipShard(shard, kTestShards, base.earlier, backup)
              : Write(shards_[shard], earlier.lsn(), backup.FileOf(shard)));
    }
    return manifest;
  }
  absl::Time Now() const override { return now; }

  ClusterFacts facts;
  absl::Time now = absl::FromUnixSeconds(1'000'000'000);
  std::optional<uint32_t> stopped_shard;
  // Called once, when the next copy begins.
  std::function<absl::Status(const NewBackup&)> during_copy;

 private:
  struct Shard {
    uint64_t lsn = 1;
    std::map<std::string, Entry> keys;
  };

  static absl::StatusOr<ShardBackup> Write(const Shard& shard,
                                           uint64_t earlier_lsn,
                                           const std::string& path) {
    WHALE_ASSIGN_OR_RETURN(EntryWriter file, EntryWriter::Create(path));
    for (const auto& [key, entry] : shard.keys) {
      WHALE_RETURN_IF_ERROR(file.Write(
          entry.version >= earlier_lsn ? entry
                                       : Entry{.kind = EntryKind::kUnchanged,
                                               .version = entry.version,
                                               .key = key}));
    }
    WHALE_RETURN_IF_ERROR(file.Commit());
    return ShardBackup{
        .lsn = shard.lsn, .names_all_keys = true, .file = file.summary()};
  }

  std::array<Shard, kTestShards> shards_;
  uint64_t clusters_ = 0;
};

// Returns what a restore of the folder's last backup writes.
inline absl::StatusOr<TestData> DataIn(const BackupFolder& folder) {
  TestData data;
  for (uint32_t shard = 0; shard < kTestShards; ++shard) {
    WHALE_ASSIGN_OR_RETURN(
        ShardState state,
        ShardState::Read(folder, folder.backups().size(), shard));
    WHALE_RETURN_IF_ERROR(state.Visit([&](const Entry& entry) {
      data[shard][entry.key] = entry.value;
      return absl::OkStatus();
    }));
  }
  return data;
}

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BACKUP_TEST_SOURCE_H_
