// The key in which `whale restore` tells later backups what it has done.
//
// It is in the cluster because a restore may see the directory read-only, or a
// copy of it. Backups and dumps leave the key out.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_BACKUP_RECEIPT_H_
#define WHALE_TOOLS_BACKUP_RECEIPT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/reserved_keys.h"
#include "gateway/script_keys.h"

namespace whale::tools {

inline constexpr std::string_view kReceiptKeySuffix = "restore";

inline std::string ReceiptKey() {
  return std::string(kReservedPrefix).append(kReceiptKeySuffix);
}
constexpr bool IsReceiptKey(std::string_view key) {
  return IsReservedKey(key) &&
         key.substr(kReservedPrefix.size()) == kReceiptKeySuffix;
}
// Returns false for keys that the files of shards leave out.
constexpr bool IsBackedUpAsKey(std::string_view key) {
  return !IsVolumeKey(key) && !IsReceiptKey(key) && !gateway::IsScriptKey(key);
}

struct RestoreReceipt {
  int64_t began_us = 0;  // Unix time
  bool is_finished = false;
  // FingerprintOf the backup; empty if that is missing a shard.
  std::string source;
  // The target when the restore began. Older releases copy the key into other
  // clusters, and a later loss may take what was restored.
  std::string cluster;
  uint64_t loss_mark = 0;
  uint64_t lost_values = 0;
  bool operator==(const RestoreReceipt&) const = default;
};

std::string ToText(const RestoreReceipt& receipt);
// Returns nothing unless `text` is a receipt of this cluster.
std::optional<RestoreReceipt> ParseReceipt(const std::string& text,
                                           const std::string& cluster);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BACKUP_RECEIPT_H_
