#include "control/core/status/backup_status.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/status/host_loss.h"

namespace whale::control {
namespace {

std::string BackupAgeText(uint64_t age_s) {
  if (age_s < 2 * 3600) return absl::StrCat(age_s / 60, " min");
  if (age_s < 2 * 86400) return absl::StrCat(age_s / 3600, " h");
  return absl::StrCat(age_s / 86400, " days");
}

// A silent coordinator's probe keeps its last record, which then grows old.
std::optional<proto::BackupRecord> ProbedBackupRecord(
    const proto::CoordinatorStatus& coordinator, const LiveReports& reports) {
  std::optional<proto::BackupRecord> record;
  for (const auto& entry : reports) {
    for (const proto::CoordinatorProbe& probe : entry.second->coordinators()) {
      // A server may know it by another address than it advertises.
      const bool is_same = probe.address() == coordinator.address() ||
                           probe.access().id() == coordinator.id();
      if (!is_same || !probe.access().has_backup()) continue;
      record = probe.access().backup();
      if (!probe.is_silent()) return record;
    }
  }
  return record;
}

void WarnOfOverdueBackup(proto::ClusterStatus* status) {
  const proto::BackupStatus& backup = status->backup();
  status->add_warnings(absl::StrCat(
      backup.record().last_complete_s() == 0
          ? "no scheduled backup is complete yet"
          : "the last complete backup is " + BackupAgeText(backup.age_s()) +
                " old",
      "; run `journalctl -u whale-backup` on the host of the coordinator at ",
      backup.coordinator()));
}

}  // namespace

void AddBackupStatus(const std::optional<proto::BackupRecord>& own,
                     int64_t now_s, proto::ClusterStatus* status) {
  const LiveReports reports = ReportsOfLiveServers(*status);
  proto::BackupStatus backup;
  for (const proto::CoordinatorStatus& one :
       status->control_plane().coordinators()) {
    const auto record = one.leads() ? own : ProbedBackupRecord(one, reports);
    if (!record) {
      backup.add_unknown_at(one.address());
      continue;
    }
    proto::BackupRecord* const newest = backup.mutable_record();
    if (record->is_scheduled() &&
        record->last_complete_s() >= newest->last_complete_s()) {
      *newest = *record;
      backup.set_coordinator(one.address());
    }
  }
  if (!backup.has_record()) return;
  const int64_t complete_s = backup.record().last_complete_s();
  // The clock of the backups' host may be ahead. A time far in the future would
  // hide their end, so it counts as none.
  if (complete_s - now_s > kBackupOverdueS)
    backup.mutable_record()->clear_last_complete_s();
  const bool has_one = backup.record().last_complete_s() != 0;
  if (has_one) backup.set_age_s(std::max<int64_t>(now_s - complete_s, 0));
  backup.set_is_overdue(backup.record().is_scheduled() &&
                        (!has_one || now_s - complete_s > kBackupOverdueS));
  *status->mutable_backup() = std::move(backup);
  if (status->backup().is_overdue()) WarnOfOverdueBackup(status);
}

std::string LastBackupText(const proto::BackupStatus& backup) {
  if (backup.record().is_scheduled()) {
    return backup.record().last_complete_s() == 0
               ? "none is complete yet"
               : BackupAgeText(backup.age_s()) + " ago";
  }
  if (backup.unknown_at().empty()) return "none scheduled";
  return absl::StrCat("not known; no record has come from ",
                      absl::StrJoin(backup.unknown_at(), ", "));
}

}  // namespace whale::control
