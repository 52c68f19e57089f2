#include "tools/restore/cluster_target.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "tools/backup/cluster_source.h"
#include "tools/backup/volume_copy.h"
#include "tools/load/bulk_client.h"
#include "tools/load/retention.h"

namespace whale::tools {
namespace {

class ClusterTarget final : public RefillTarget {
 public:
  ClusterTarget(const ClusterFlags& flags, ClientOptions options,
                std::unique_ptr<Client> client, bool is_quiet)
      : flags_(flags),
        options_(std::move(options)),
        client_(std::move(client)),
        bulk_(client_.get(), flags.timeout),
        is_quiet_(is_quiet),
        retention_(client_.get()) {}

  // declare-lost returns a moment before its shard serves.
  absl::StatusOr<ClusterFacts> Look() override {
    const absl::Time deadline = absl::Now() + flags_.timeout;
    while (true) {
      WHALE_ASSIGN_OR_RETURN(ClusterFacts facts,
                             LookAtCluster(flags_, client_.get()));
      if (facts.can_read_all_shards || absl::Now() > deadline) return facts;
      absl::SleepFor(kPause);
    }
  }

  absl::Status Record(const RestoreReceipt& receipt) override {
    return WriteReceipt(receipt, client_.get());
  }

  absl::Status RecordMarks(
      const std::map<std::string, std::string>& marks) override {
    // They must not count keys that a full cache has evicted again.
    if (std::exchange(has_written_, false)) {
      WHALE_RETURN_IF_ERROR(retention_.Check());
    }
    for (const auto& mark : marks) {
      if (!Reserve(kMinBytes).ok()) break;
      bulk_.PutAsync(mark.first, mark.second, {},
                     [this, &mark](const absl::StatusOr<WriteResult>& put) {
                       bytes_in_flight_ -= kMinBytes;
                       if (!put.ok()) Fail("writing", mark.first, put.status());
                     });
    }
    return Drain();
  }

  absl::Status PutIfAbsent(const Entry& entry,
                           std::function<void(bool)> done) override {
    const uint64_t bytes = std::max<uint64_t>(entry.value.size(), kMinBytes);
    WHALE_RETURN_IF_ERROR(Reserve(bytes));
    WriteOptions write{.if_absent = true, .typed = entry.typed};
    if (entry.expires_ms != 0) {
      write.lifetime =
          std::max(absl::FromUnixMillis(entry.expires_ms) - absl::Now(),
                   absl::Milliseconds(1));
    }
    bulk_.PutAsync(
        entry.key, entry.value, write,
        [this, bytes, write, key = entry.key,
         done = std::move(done)](const absl::StatusOr<WriteResult>& put) {
          bytes_in_flight_ -= bytes;
          if (put.ok()) {
            has_written_ = true;
            retention_.Add(key, write);
          } else if (!absl::IsFailedPrecondition(put.status())) {
            return Fail("writing", key, put.status());
          }
          done(put.ok());
        });
    return absl::OkStatus();
  }

  absl::Status Get(const std::string& key,
                   std::function<void(const ReadResult*)> done) override {
    WHALE_RETURN_IF_ERROR(Reserve(kGetBytes));
    bulk_.GetAsync(
        key, {},
        [this, key,
         done = std::move(done)](const absl::StatusOr<ReadResult>& read) {
          bytes_in_flight_ -= kGetBytes;
          if (read.ok()) return done(&*read);
          // A mark whose value was declared lost must not stop all refills.
          if (absl::IsNotFound(read.status()) ||
              (absl::IsDataLoss(read.status()) && !IsBackedUpAsKey(key))) {
            return done(nullptr);
          }
          Fail("reading", key, read.status());
        });
    return absl::OkStatus();
  }

  absl::Status Drain() override {
    while (bytes_in_flight_ != 0) bulk_.Poll(kPause);
    return status_;
  }

  absl::StatusOr<std::vector<VolumeInfo>> ListVolumes() override {
    return Volume::List(options_);
  }

  absl::Status RefillVolume(const BackupFolder& folder,
                            const VolumeBackup& volume) override {
    return RestoreVolume(options_, folder, volume, volume::Replaces::kLost,
                         is_quiet_);
  }

 private:
  static constexpr absl::Duration kPause = absl::Milliseconds(50);
  static constexpr uint64_t kWindowBytes = 32 * kMiB;
  // What a small put counts as, and a get, whose size is not known.
  static constexpr uint64_t kMinBytes = kWindowBytes / 256;
  static constexpr uint64_t kGetBytes = kWindowBytes / 32;

  absl::Status Reserve(uint64_t bytes) {
    while (bytes_in_flight_ >= kWindowBytes) bulk_.Poll(kPause);
    if (status_.ok()) bytes_in_flight_ += bytes;
    return status_;
  }

  void Fail(const char* action, const std::string& key,
            const absl::Status& error) {
    status_.Update(absl::Status(error.code(),
                                absl::StrCat(action, " key ", QuotedInput(key),
                                             " failed: ", error.message())));
  }

  const ClusterFlags& flags_;
  const ClientOptions options_;
  const std::unique_ptr<Client> client_;
  BulkClient bulk_;
  const bool is_quiet_;
  Retention retention_;
  bool has_written_ = false;  // since the last marks
  uint64_t bytes_in_flight_ = 0;
  absl::Status status_;  // the first failure
};

}  // namespace

absl::StatusOr<std::unique_ptr<RefillTarget>> ConnectRefillTarget(
    const ClusterFlags& flags, bool is_quiet) {
  WHALE_ASSIGN_OR_RETURN(auto client, ConnectTo(flags));
  WHALE_ASSIGN_OR_RETURN(ClientOptions options, ClientOptionsOf(flags));
  return std::make_unique<ClusterTarget>(flags, std::move(options),
                                         std::move(client), is_quiet);
}

}  // namespace whale::tools
