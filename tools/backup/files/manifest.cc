#include "tools/backup/files/manifest.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "common/crc32c.h"
#include "common/hash_range.h"
#include "common/printable.h"
#include "common/units.h"

namespace whale::tools {
namespace {

using Json = nlohmann::ordered_json;

// Readers ignore members that they do not know. The format rises with each
// member that they must not ignore. So a manifest of an earlier format only
// lacks members, and needs no reader of its own.
constexpr int kManifestFormat = 6;

constexpr size_t kMaxManifestBytes = 4 * kMiB;
constexpr size_t kMaxManifestDepth = 8;
constexpr int kMaxMembers = 64;

// Json recurses into what it prints, and searches the members of an object for
// each new one.
bool IsWithinLimits(const std::string& text) {
  if (text.size() > kMaxManifestBytes) return false;
  std::vector<int> members = {0};  // of each open object or array
  bool is_in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') is_in_string = !is_in_string;
    if (is_in_string) {
      if (c == '\\') ++i;
    } else if (c == '{' || c == '[') {
      members.push_back(0);
    } else if (c == '}' || c == ']') {
      members.pop_back();
    } else if (c == ':') {
      ++members.back();
    }
    if (members.empty() || members.size() > 1 + kMaxManifestDepth ||
        members.back() > kMaxMembers) {
      return false;
    }
  }
  return true;
}

uint32_t ChecksumOf(const Json& backup) {
  const std::string text = backup.dump();
  return ExtendCrc32c(0, text.data(), text.size());
}

Json VolumesToJson(const std::vector<VolumeBackup>& volumes) {
  Json all = Json::array();
  for (const VolumeBackup& volume : volumes) {
    all.push_back({{"name", volume.name},
                   {"id", volume.id},
                   {"volume_bytes", volume.bytes},
                   {"has_all_pages", volume.has_all_pages},
                   {"entries", volume.file.entries},
                   {"bytes", volume.file.bytes},
                   {"crc32c", volume.file.crc32c}});
  }
  return all;
}

FileSummary SummaryIn(const Json& part) {
  return {.entries = part.at("entries"),
          .bytes = part.at("bytes"),
          .crc32c = part.at("crc32c")};
}

Json BreakToJson(const Break& gap) {
  Json json = {{"id", gap.id},
               {"cause", static_cast<uint8_t>(gap.cause)},
               {"time", gap.time}};
  for (const EmptiedShard& loss : gap.emptied) {
    json["emptied"].push_back(
        {{"shard", loss.shard}, {"lsn", loss.lsn}, {"shards", loss.shards}});
  }
  if (gap.has_other_cause) json["other_cause"] = true;
  return json;
}

Break BreakIn(const Json& json) {
  Break gap{.id = json.at("id"),
            .cause = static_cast<BreakCause>(json.at("cause").get<uint8_t>()),
            .time = json.at("time"),
            .has_other_cause = json.value("other_cause", false)};
  for (const Json& loss : json.value("emptied", Json::array())) {
    // RangeOf overflows with numbers that no ShardId can have.
    gap.emptied.push_back({.shard = loss.at("shard").get<uint16_t>(),
                           .lsn = loss.at("lsn"),
                           .shards = loss.at("shards").get<uint16_t>()});
  }
  return gap;
}

Json RecordToJson(const HistoryRecord& record) {
  Json breaks = Json::array();
  for (const Break& gap : record.open_breaks) {
    breaks.push_back(BreakToJson(gap));
  }
  return {{"serial", record.serial},
          {"loss_mark", record.marks.all},
          {"severe_loss_mark", record.marks.severe},
          {"unlisted_loss_mark", record.marks.unlisted},
          {"segment_bytes", record.segment_bytes},
          {"unfinished_restore_us", record.unfinished_restore_us},
          {"finished_restore_us", record.finished_restore_us},
          {"open_breaks", std::move(breaks)}};
}

HistoryRecord RecordIn(const Json& json) {
  HistoryRecord record{
      .serial = json.at("serial"),
      .marks = {.all = json.at("loss_mark"),
                .severe = json.at("severe_loss_mark"),
                .unlisted = json.value("unlisted_loss_mark", uint64_t{0})},
      .segment_bytes = json.at("segment_bytes"),
      .unfinished_restore_us = json.at("unfinished_restore_us"),
      .finished_restore_us = json.at("finished_restore_us")};
  for (const Json& gap : json.at("open_breaks")) {
    record.open_breaks.push_back(BreakIn(gap));
  }
  return record;
}

}  // namespace

std::optional<size_t> IndexOfVolume(const Manifest& manifest,
                                    const std::string& name) {
  for (size_t i = 0; i < manifest.volumes.size(); ++i) {
    if (manifest.volumes[i].name == name) return i;
  }
  return std::nullopt;
}

uint32_t FirstShardsOf(const Manifest& manifest) {
  return manifest.first_shards != 0
             ? manifest.first_shards
             : static_cast<uint32_t>(manifest.shards.size());
}

bool HasSameRange(const Manifest& earlier, uint32_t shard, uint32_t shards) {
  const uint32_t first = FirstShardsOf(earlier);
  const auto had = static_cast<uint32_t>(earlier.shards.size());
  return shard < had &&
         RangeOf(shard, first, had) == RangeOf(shard, first, shards);
}

std::vector<size_t> SkippedShardsOf(const Manifest& manifest) {
  std::vector<size_t> skipped;
  for (size_t shard = 0; shard < manifest.shards.size(); ++shard) {
    if (manifest.shards[shard].is_skipped) skipped.push_back(shard);
  }
  return skipped;
}

bool IsPartial(const Manifest& manifest) {
  return manifest.skips_volumes || !SkippedShardsOf(manifest).empty();
}

std::vector<std::string> GapsOf(const Manifest& manifest) {
  std::vector<std::string> gaps;
  for (const size_t shard : SkippedShardsOf(manifest)) {
    gaps.push_back(
        absl::StrCat("shard ", shard, " was unavailable, so the backup ",
                     manifest.shards[shard].names_all_keys
                         ? "does not have its keys"
                         : "has its keys only as the backup before has them"));
  }
  if (manifest.skips_volumes) {
    gaps.emplace_back(
        "volumes could not be read, so the backup has them only as far as the "
        "backup before has them");
  }
  for (const std::string& name : manifest.lost_volumes) {
    gaps.push_back(absl::StrCat("the backup does not have volume ", name,
                                ", which had lost data"));
  }
  if (manifest.lost_values != 0) {
    gaps.push_back(absl::StrCat("the backup does not have the keys of ",
                                manifest.lost_values,
                                " values that were declared lost"));
  }
  return gaps;
}

FileSummary TotalOf(const Manifest& manifest) {
  FileSummary total;
  const auto add = [&total](const FileSummary& file) {
    total.entries += file.entries;
    total.bytes += file.bytes;
  };
  for (const ShardBackup& shard : manifest.shards) add(shard.file);
  for (const VolumeBackup& volume : manifest.volumes) add(volume.file);
  return total;
}

bool HasNothing(const Manifest& manifest) {
  return TotalOf(manifest).entries == 0 && manifest.volumes.empty();
}

absl::Time TimeIn(const std::string& text) {
  absl::Time time;
  return absl::ParseTime(absl::RFC3339_sec, text, &time, nullptr)
             ? time
             : absl::UnixEpoch();
}

std::string FingerprintOf(const Manifest& manifest) {
  return absl::StrCat(manifest.time, " ", IdentityOf(manifest), " ",
                      manifest.history ? manifest.history->serial : 0);
}

uint64_t IdentityOf(const Manifest& manifest) {
  std::string text = manifest.cluster + manifest.time;
  for (const ShardBackup& shard : manifest.shards) {
    absl::StrAppend(&text, " ", shard.lsn, " ", shard.file.crc32c);
  }
  for (const VolumeBackup& volume : manifest.volumes) {
    absl::StrAppend(&text, " ", volume.name, " ", volume.file.crc32c);
  }
  return uint64_t{ExtendCrc32c(0, text.data(), text.size())} + 1;
}

std::string ToText(const Manifest& manifest) {
  Json shards = Json::array();
  for (const ShardBackup& shard : manifest.shards) {
    shards.push_back({{"lsn", shard.lsn},
                      {"names_all_keys", shard.names_all_keys},
                      {"entries", shard.file.entries},
                      {"bytes", shard.file.bytes},
                      {"crc32c", shard.file.crc32c},
                      {"incarnations", shard.incarnations},
                      {"forked", shard.is_forked}});
    if (shard.is_skipped) shards.back()["skipped"] = true;
    if (shard.epoch != 0) shards.back()["epoch"] = shard.epoch;
    if (shard.epoch_id != 0) shards.back()["epoch_id"] = shard.epoch_id;
  }
  Json backup = {{"cluster", manifest.cluster},
                 {"time", manifest.time},
                 {"shards", std::move(shards)},
                 {"builds_on", manifest.builds_on}};
  if (!manifest.volumes.empty()) {
    backup["volumes"] = VolumesToJson(manifest.volumes);
  }
  if (manifest.first_shards != 0) {
    backup["first_shards"] = manifest.first_shards;
  }
  if (!manifest.lost_volumes.empty())
    backup["lost_volumes"] = manifest.lost_volumes;
  if (manifest.lost_values != 0) backup["lost_values"] = manifest.lost_values;
  if (manifest.skips_volumes) backup["skips_volumes"] = true;
  if (manifest.history) backup["history"] = RecordToJson(*manifest.history);
  const Json all = {{"format", kManifestFormat},
                    {"backup", backup},
                    {"crc32c", ChecksumOf(backup)}};
  return all.dump(/*indent=*/1) + "\n";
}

absl::StatusOr<Manifest> ParseManifest(const std::string& text) {
  if (!IsWithinLimits(text)) {
    return absl::DataLossError(
        "is damaged: it is too large or too deeply nested for a manifest");
  }
  try {
    const Json all = Json::parse(text);
    const Json& format = all.at("format");
    if (!format.is_number_integer() || format < 1 || format > kManifestFormat) {
      return absl::DataLossError(
          absl::StrCat("has format ", QuotedInput(format.dump()),
                       ", and this release reads 1 to ", kManifestFormat,
                       "; use the release that wrote it"));
    }
    const Json& backup = all.at("backup");
    if (all.at("crc32c") != ChecksumOf(backup)) {
      return absl::DataLossError("is damaged: it does not have its checksum");
    }
    Manifest manifest{.cluster = backup.at("cluster"),
                      .time = backup.at("time"),
                      .builds_on = backup.value("builds_on", uint64_t{0}),
                      .first_shards = backup.value("first_shards", uint32_t{0}),
                      .lost_volumes = backup.value("lost_volumes",
                                                   std::vector<std::string>()),
                      .lost_values = backup.value("lost_values", uint64_t{0}),
                      .skips_volumes = backup.value("skips_volumes", false)};
    for (const Json& shard : backup.at("shards")) {
      manifest.shards.push_back(
          {.lsn = shard.at("lsn"),
           .names_all_keys = shard.at("names_all_keys"),
           .file = SummaryIn(shard),
           .incarnations = shard.value("incarnations", std::vector<uint64_t>()),
           .is_forked = shard.value("forked", false),
           .is_skipped = shard.value("skipped", false),
           .epoch = shard.value("epoch", uint64_t{0}),
           .epoch_id = shard.value("epoch_id", uint64_t{0})});
    }
    for (const Json& volume : backup.value("volumes", Json::array())) {
      manifest.volumes.push_back({.name = volume.at("name"),
                                  .id = volume.at("id"),
                                  .bytes = volume.at("volume_bytes"),
                                  .has_all_pages = volume.at("has_all_pages"),
                                  .file = SummaryIn(volume)});
    }
    if (backup.contains("history")) {
      manifest.history = RecordIn(backup.at("history"));
    }
    if (manifest.first_shards > manifest.shards.size()) {
      return absl::DataLossError("is damaged: it has too few shards");
    }
    return manifest;
  } catch (const Json::exception&) {
    return absl::DataLossError("is damaged: it is no manifest");
  }
}

}  // namespace whale::tools
