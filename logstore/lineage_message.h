// A shard's lineage in reports, directives and the configuration store.
//
// Thread-safety: pure functions.
#ifndef WHALE_LOGSTORE_LINEAGE_MESSAGE_H_
#define WHALE_LOGSTORE_LINEAGE_MESSAGE_H_

#include <algorithm>
#include <optional>

#include "logstore/lineage.h"
#include "proto/control.pb.h"

namespace whale::logstore {

using LineageMessage = google::protobuf::RepeatedPtrField<proto::EpochId>;

inline Lineage LineageFrom(const LineageMessage& message) {
  Lineage lineage;
  lineage.reserve(message.size());
  for (const proto::EpochId& entry : message) {
    lineage.push_back(
        {Epoch(entry.first_epoch()), entry.id(), Lsn(entry.start())});
  }
  return lineage;
}

inline void FillLineage(const Lineage& lineage, LineageMessage* message) {
  message->Clear();
  for (const EpochId& entry : lineage) {
    proto::EpochId* added = message->Add();
    added->set_first_epoch(entry.first_epoch.value());
    added->set_id(entry.id);
    added->set_start(entry.start.value());
  }
}

inline LogTip TipOf(const proto::ShardReport& report) {
  return {LineageFrom(report.lineage()), Epoch(report.epoch()),
          Lsn(std::min(report.committed(), report.announced()))};
}

// Returns true if the shard has given up what only logs of `epoch` have.
// `Shard` is proto::StoredShard or proto::ShardDirective.
template <typename Shard>
bool IsRejected(Epoch epoch, const Shard& shard) {
  return std::ranges::any_of(shard.lost(), [epoch](const auto& lost) {
    return epoch < Epoch(lost.epoch());
  });
}

// As ForkOf, but a rejected log forks nothing.
template <typename Shard>
std::optional<Lsn> ForkFrom(const LogTip& log, const Shard& shard) {
  if (IsRejected(log.epoch, shard)) return std::nullopt;
  return ForkOf(log, {LineageFrom(shard.lineage()), Epoch(shard.epoch())});
}

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_LINEAGE_MESSAGE_H_
