#include "tools/restore/cluster_target.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "tools/backup/cluster_source.h"
#include "tools/backup/volume_copy.h"
#include "tools/load/bulk_client.h"
#include "tools/load/bulk_writer.h"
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
        retention_(flags, client_.get()) {}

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
    for (const auto& [key, value] : marks) {
      WHALE_RETURN_IF_ERROR(writer_.Add({.key = key, .value = value},
                                        [](const Mutation&, bool) {}));
    }
    return Drain();
  }

  absl::Status PutIfAbsent(const Entry& entry,
                           std::function<void(bool)> done) override {
    WHALE_RETURN_IF_ERROR(status_);
    return writer_.Add(
        {.key = entry.key,
         .value = entry.value,
         .options = {.if_absent = true,
                     .expires = ExpiryOf(entry),
                     .typed = entry.typed}},
        [this, done = std::move(done)](const Mutation& put, bool wrote) {
          if (wrote) {
            has_written_ = true;
            retention_.Add(put.key, put.options);
          }
          done(wrote);
        });
  }

  absl::Status Get(const std::string& key,
                   std::function<void(const ReadResult*)> done) override {
    while (gets_in_flight_ == kMaxGetsInFlight) bulk_.Poll(kPause);
    WHALE_RETURN_IF_ERROR(status_);
    ++gets_in_flight_;
    bulk_.GetAsync(
        key, {},
        [this, key,
         done = std::move(done)](const absl::StatusOr<ReadResult>& read) {
          --gets_in_flight_;
          if (read.ok()) return done(&*read);
          // A mark whose value was declared lost must not stop all refills.
          if (absl::IsNotFound(read.status()) ||
              (absl::IsDataLoss(read.status()) && !IsBackedUpAsKey(key))) {
            return done(nullptr);
          }
          status_.Update({read.status().code(),
                          absl::StrCat("reading key ", QuotedInput(key),
                                       " failed: ", read.status().message())});
        });
    return absl::OkStatus();
  }

  absl::Status Drain() override {
    status_.Update(writer_.Drain());
    while (gets_in_flight_ != 0) bulk_.Poll(kPause);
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
  static constexpr int kMaxGetsInFlight = 32;

  const ClusterFlags& flags_;
  const ClientOptions options_;
  const std::unique_ptr<Client> client_;
  BulkClient bulk_;
  BulkWriter writer_{&bulk_};
  const bool is_quiet_;
  Retention retention_;
  bool has_written_ = false;  // since the last marks
  int gets_in_flight_ = 0;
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
